"""Messages at a steady rate, and occupants that record them."""

import asyncio
import time
from collections.abc import AsyncIterator
from itertools import count
from xml.etree.ElementTree import Element

from .cluster import Cluster
from .judge import Arrival, Record
from .stream import body, codes, name
from .xmpp import Client

MESSAGES_PER_SECOND = 200

# Below the number of connections that an admin socket serves at once.
SAYING_MAX = 6


async def ticks(per_second: float) -> AsyncIterator[int]:
    start = time.monotonic()
    for number in count():
        await asyncio.sleep(start + number / per_second - time.monotonic())
        yield number


def note(record: Record, stanza: Element) -> None:
    if record.removal is not None:
        return
    if text := body(stanza):
        ids = [element.get("id", "") for element in (stanza, *stanza.iterfind("{*}stanza-id"))]
        record.arrivals.append(Arrival(text, " ".join(ids), time.monotonic()))
    elif name(stanza) == "presence" and stanza.get("type") == "unavailable":
        if "110" in codes(stanza):
            record.removal = codes(stanza)
        else:
            record.others_left += 1


class Announcer:
    """Speaks in the rooms in turn through a node, so that they go on while there is no gateway."""

    def __init__(self, cluster: Cluster, rooms: list[str], per_second: float) -> None:
        self.sent: dict[str, float] = {}
        self.acknowledged: set[str] = set()
        self.is_stopping = False
        self.task = asyncio.create_task(self.speak(cluster, rooms, per_second))

    async def speak(self, cluster: Cluster, rooms: list[str], per_second: float) -> None:
        places = asyncio.Semaphore(SAYING_MAX)

        async def say(room: str, text: str) -> None:
            self.sent[text] = time.monotonic()
            if await cluster.say(room, text):
                self.acknowledged.add(text)
            places.release()

        async with asyncio.TaskGroup() as group:
            async for number in ticks(per_second):
                await places.acquire()
                if self.is_stopping:
                    break
                group.create_task(say(rooms[number % len(rooms)], f"inside-{number}"))

    async def stop(self) -> None:
        self.is_stopping = True
        await self.task


class Occupant:
    def __init__(self, client: Client) -> None:
        self.client = client
        self.record = Record()
        self.sent: dict[str, float] = {}
        self.bounced = 0
        client.on_stanza = self.receive

    def receive(self, stanza: Element) -> None:
        self.bounced += stanza.get("type") == "error"
        note(self.record, stanza)

    async def speak(self, room: str, per_second: float) -> None:
        async for number in ticks(per_second):
            if self.has_ended():
                return
            self.sent[f"remote-{number}"] = time.monotonic()
            self.client.say(room, f"remote-{number}")

    def echoes(self) -> list[int]:
        """The numbers of its own messages that have come back."""
        return [int(text.removeprefix("remote-")) for text in self.record.firsts() if text in self.sent]

    def has_ended(self) -> bool:
        return self.record.removal is not None or self.client.is_closed

    def is_past(self, sent: dict[str, float], moment: float) -> bool:
        """Whether it has one of these messages that was sent after the moment, or will get no more."""
        return self.has_ended() or any(sent.get(arrival.text, 0) >= moment for arrival in reversed(self.record.arrivals))
