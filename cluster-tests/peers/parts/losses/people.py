"""Users who do what good clients do: they resume their sessions, and rejoin a room and read its archive after a removal."""

import asyncio
import time
from collections import defaultdict
from collections.abc import Coroutine
from pathlib import Path
from xml.etree.ElementTree import Element

from ...cluster import Cluster
from ...stream import body, codes, name, shown
from ...xmpp import JOIN, Client
from .judge import Inbox

# A request can vanish with its stream. The user then tries again.
ANSWER_SECONDS_MAX = 5
RETRY_SECONDS = 0.5


class Person:
    def __init__(self, client: Client) -> None:
        self.client = client
        self.nick = client.jid.partition("@")[0]
        self.inbox = Inbox()
        self.returned: set[str] = set()
        # The status codes of each removal, by room.
        self.removals: defaultdict[str, list[set[str]]] = defaultdict(list)
        self.catching_up: dict[str, asyncio.Task[None]] = {}
        self.tasks: list[asyncio.Task[None]] = []
        client.on_stanza = self.receive

    def say(self, to: str, kind: str, text: str, padding: str = "") -> None:
        """The text is also the id, because an error need not have the body."""
        self.client.send(f"<message to='{to}' type='{kind}' id='{text}'><body>{text}{padding}</body></message>")

    def receive(self, stanza: Element) -> None:
        if text := body(stanza):
            self.inbox.live[text] += 1
        elif (result := stanza.find("{*}result")) is not None:
            self.inbox.archived.add(result.findtext(".//{*}body", ""))
        elif name(stanza) == "message" and stanza.get("type") == "error":
            self.log(stanza)
            self.returned.add(stanza.get("id", ""))
        elif stanza.get("type") == "unavailable" and "110" in codes(stanza):
            self.log(stanza)
            self.note_removal(stanza)
        elif name(stanza) == "r":
            self.client.acknowledge()
        elif name(stanza) == "iq" and stanza.get("type") == "get":
            self.client.send(f"<iq type='result' id='{stanza.get('id')}' to='{stanza.get('from')}'/>")
        else:
            self.client.unread.append(stanza)

    def log(self, stanza: Element) -> None:
        with Path("clients.log").open("a") as log:
            print(time.strftime("%X"), self.client.jid, shown(stanza)[:1000], file=log)

    def note_removal(self, presence: Element) -> None:
        room = presence.attrib["from"].partition("/")[0]
        self.removals[room].append(codes(presence))
        if room in self.catching_up:
            self.catching_up[room].cancel()
        self.catching_up[room] = self.start(self.catch_up(room))

    async def catch_up(self, room: str) -> None:
        while not (await self.joins(room) and await self.client.queries_archive(room, ANSWER_SECONDS_MAX)):
            await asyncio.sleep(RETRY_SECONDS)
        del self.catching_up[room]

    async def joins(self, room: str) -> bool:
        seat = f"{room}/{self.nick}"
        for stale in [stanza for stanza in self.client.unread if stanza.get("from") == seat]:
            self.client.unread.remove(stale)

        self.client.send(f"<presence to='{seat}'>{JOIN}</presence>")
        answer = await self.client.take(lambda stanza: stanza.get("from") == seat, ANSWER_SECONDS_MAX)
        return answer is not None and "110" in codes(answer)

    async def keep_resuming(self, cluster: Cluster) -> None:
        while True:
            await self.client.closed.wait()
            self.client = await self.client.resume(cluster.address(cluster.bystander))
            self.client.on_stanza = self.receive
            for _ in range(len(self.client.unread)):
                self.receive(self.client.unread.popleft())

    def start(self, work: Coroutine[None, None, None]) -> asyncio.Task[None]:
        self.tasks.append(asyncio.create_task(work))
        return self.tasks[-1]

    def leave(self) -> None:
        self.client.on_stanza = lambda _: None
        self.client.acknowledge()
        self.client.close()

        for task in self.tasks:
            if task.done() and not task.cancelled():
                # Raises the error that ended the task.
                task.result()
            task.cancel()


async def local_person(cluster: Cluster, account: str, resource: str) -> Person:
    client = await cluster.log_in(account, resource, cluster.bystander)
    await client.enable_resumption()

    person = Person(client)
    person.start(person.keep_resuming(cluster))
    return person
