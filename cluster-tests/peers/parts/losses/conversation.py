"""The talk of one round, on every route that its setup has."""

import asyncio
from collections import defaultdict
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field, replace
from functools import partial
from time import strftime

from ...cluster import Cluster
from ...faults import WATCH_SECONDS
from ...lab import holds_within, until, write
from ...talk import SAYING_MAX, ticks
from . import judge
from .judge import INCOMING, Count, Inbox, Route, Target
from .people import Person

# Messages to the peer wait in the cluster during a fault, so fewer show a loss. That saves CPU.
OUTGOING_SHARE = 0.375

# A route that has recovered from a long fault carries only one message in so many, for the same reason.
SLOWDOWN = 10

# On each route.
BURST_MESSAGES = 20

# The talk before a fault.
LEAD_SECONDS = 1
BACKLOG_SECONDS_MAX = 0.25

# Above `remote_patience_seconds`, after which a waiting message goes back.
RECOVERY_SECONDS_MAX = 90

# How long after later messages an error or the notice of a gap may come.
STRAGGLER_SECONDS_MAX = 15


@dataclass
class Flow:
    route: Route
    say: Callable[[str], None]
    inbox: Inbox
    returned: set[str]
    per_second: float = 0
    is_slow: bool = False
    sent: list[str] = field(default_factory=list)
    unwritten: int = 0

    async def speak(self, name: str, delay_seconds: float) -> None:
        await asyncio.sleep(delay_seconds)
        async for number in ticks(self.per_second):
            if not self.is_slow or number % SLOWDOWN == 0:
                self.send_next(name)

    def send_next(self, name: str) -> None:
        self.sent.append(f"{name}-{self.route.name}-{len(self.sent)}")
        self.say(self.sent[-1])

    def has_delivered_since(self, number: int) -> bool:
        return any(text in self.inbox.live for text in self.sent[number:])

    def is_prompt(self) -> bool:
        """On a busy machine, a backlog from before a fault would count as the fault's loss."""
        return self.has_delivered_since(len(self.sent) - 1 - int(self.per_second * BACKLOG_SECONDS_MAX))

    def missing(self) -> list[str]:
        return [text for text in self.sent if text not in self.inbox and text not in self.returned]

    def count(self) -> Count:
        return replace(judge.count(self.sent, self.inbox, self.returned), unwritten=self.unwritten)

    def compare_with_log(self, written: set[str]) -> None:
        """Finds the missing messages that the peer never wrote."""
        if self.route in INCOMING and self.missing():
            assert written >= self.inbox.live.keys() & self.sent, "the peer's log lacks messages that arrived"
            self.unwritten = len(set(self.missing()) - written)

    def has_settled(self, target: Target) -> bool:
        missing = self.missing()
        return self.sent[-1] not in missing and len(missing) <= judge.lost_max(target, self.route, self.per_second)


@dataclass
class Conversation:
    name: str
    people: list[Person]
    our_room: str
    flows: list[Flow]

    async def suffer(self, fault: Callable[[], Awaitable[None]], per_second: float, target: Target) -> None:
        """The peer's user sends `per_second` messages, spread over its routes."""
        routes_each_way = len(self.flows) / 2
        speaking = []
        for place, flow in enumerate(self.flows):
            flow.per_second = per_second / routes_each_way * (1 if flow.route in INCOMING else OUTGOING_SHARE)
            speaking.append(asyncio.create_task(flow.speak(self.name, place / per_second)))

        await asyncio.gather(self.delivers(), asyncio.sleep(LEAD_SECONDS))
        await until("the talk to catch up", lambda: all(flow.is_prompt() for flow in self.flows))
        await fault()
        await self.delivers()

        for task in speaking:
            task.cancel()
        await holds_within(STRAGGLER_SECONDS_MAX, partial(self.has_settled, target))
        self.end()

    async def burst(self) -> None:
        """A stop takes a moment, which steady talk mostly misses. When this returns, many messages are under way."""
        watched = self.flows[0]
        first = len(watched.sent)
        for _ in range(BURST_MESSAGES):
            for flow in self.flows:
                flow.send_next(self.name)

        async with asyncio.timeout(RECOVERY_SECONDS_MAX):
            while not watched.has_delivered_since(first):
                await asyncio.sleep(WATCH_SECONDS)

    async def outlast(self, seconds: float) -> None:
        """Talks through a fault that has just begun."""

        async def slow_down(flow: Flow) -> None:
            flow.is_slow = await holds_within(seconds, partial(flow.has_delivered_since, len(flow.sent)))

        await asyncio.gather(asyncio.sleep(seconds), *map(slow_down, self.flows))
        for flow in self.flows:
            flow.is_slow = False

    async def delivers(self) -> None:
        """Waits until a new message has arrived on each route."""
        numbers = [len(flow.sent) for flow in self.flows]
        for flow, number in zip(self.flows, numbers, strict=True):
            await until(f"a new message ({flow.route.value})", partial(flow.has_delivered_since, number), RECOVERY_SECONDS_MAX)

    def has_settled(self, target: Target) -> bool:
        return not any(person.catching_up for person in self.people) and all(flow.has_settled(target) for flow in self.flows)

    def end(self) -> None:
        for person in self.people:
            person.leave()

    def removals(self, is_ours: bool) -> list[set[str]]:
        rooms = [each for person in self.people for room, each in person.removals.items() if (room == self.our_room) == is_ours]
        return [codes for each in rooms for codes in each]


class Report:
    """Prints each round, and at last the sums of each route."""

    def __init__(self, target: Target) -> None:
        self.target = target
        self.sums: defaultdict[Route, Count] = defaultdict(Count)
        self.violations: list[str] = []

    def add(self, talk: Conversation, note: str) -> None:
        ours, theirs = talk.removals(is_ours=True), talk.removals(is_ours=False)
        found = judge.removal_violations(self.target, ours, theirs)
        for flow in talk.flows:
            self.sums[flow.route] += flow.count()
            complaints = judge.violations(self.target, flow.route, flow.count(), flow.per_second)
            found += [f"{flow.route.value}: {complaint}" for complaint in complaints]

        print(f"{strftime('%X')} {talk.name}, {note}: {len(ours)} removals from our room, {len(theirs)} from theirs")
        print("  in: ", sum((flow.count() for flow in talk.flows if flow.route in INCOMING), Count()))
        print("  out:", sum((flow.count() for flow in talk.flows if flow.route not in INCOMING), Count()))
        for complaint in found:
            print("  VIOLATION:", complaint)

        write(f"{talk.name}.lost", "".join(f"{text}\n" for flow in talk.flows for text in flow.missing()))
        self.violations += found

    def conclude(self) -> None:
        for route, counted in self.sums.items():
            print(f"{route.value}: {counted}")
        assert self.sums and not self.violations, f"{len(self.violations)} violations"


def between(route: Route, sender: Person, receiver: Person, room: str | None = None) -> Flow:
    say = partial(sender.say, room, "groupchat") if room else partial(sender.say, receiver.client.jid, "chat")
    return Flow(route, say, receiver.inbox, sender.returned)


async def seat(people: list[Person], room: str) -> None:
    for person in people:
        await until(f"{person.nick} to join {room}", partial(person.joins, room))


async def federated(name: str, local: Person, remote: Person, our_room: str, their_room: str) -> Conversation:
    for room in our_room, their_room:
        await seat([remote, local], room)

    flows = [
        between(Route.OUR_ROOM_IN, remote, local, our_room),
        between(Route.THEIR_ROOM_IN, remote, local, their_room),
        between(Route.DIRECT_IN, remote, local),
        between(Route.OUR_ROOM_OUT, local, remote, our_room),
        between(Route.THEIR_ROOM_OUT, local, remote, their_room),
        between(Route.DIRECT_OUT, local, remote),
    ]
    return Conversation(name, [local, remote], our_room, flows)


async def hosted(name: str, speaker: Person, listener: Person, room: str, cluster: Cluster) -> Conversation:
    """Behind a host, Conclave has no users. So the outgoing messages come through a node's admin socket."""
    await seat([speaker, listener], room)
    refused: set[str] = set()
    places = asyncio.Semaphore(SAYING_MAX)

    async def announce(text: str) -> None:
        async with places:
            if not await cluster.say(room, text):
                refused.add(text)

    def say(text: str) -> None:
        listener.start(announce(text))

    flows = [between(Route.OUR_ROOM_IN, speaker, listener, room), Flow(Route.OUR_ROOM_OUT, say, listener.inbox, refused)]
    return Conversation(name, [speaker, listener], room, flows)
