"""As many remote occupants as the default limit allows keep their seats through a kill of the gateway and a rolling restart."""

import re
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from .. import faults
from ..cluster import Settings
from ..crowd import Crowd
from ..judge import violations
from ..lab import Lab, until
from ..network import NODES
from ..sites import Setup, Site
from ..talk import MESSAGES_PER_SECOND, Announcer

PEOPLE = 5000
ROOMS_EACH = 3

# Filling a room takes the square of this in presences, which the host must relay.
ROOM_SIZE = 5
ROOMS = PEOPLE * ROOMS_EACH // ROOM_SIZE

# The crowd stands for the host's own users, who have no limit per domain.
SETTINGS: Settings = {
    "room_creation": "world",
    "limits.room_lock_seconds_max": 0,
    "limits.remote_sessions_per_domain_max": PEOPLE,
}

# One message to every room takes 15 s, and a takeover may take the grace period of 30 s.
ROUND_SECONDS_MAX = 120


class Trial:
    def __init__(self, site: Site, crowd: Crowd, rooms: list[str]) -> None:
        self.cluster, self.crowd, self.rooms = site.cluster, crowd, rooms
        self.announcer = Announcer(site.cluster, rooms, MESSAGES_PER_SECOND)

    async def all_hear(self) -> None:
        """Waits until every seat has got a message that was sent from now on."""
        moment, waiting = time.monotonic(), list(self.crowd.seats.values())

        def have_heard() -> bool:
            while waiting and any(self.announcer.sent[arrival.text] > moment for arrival in waiting[-1].arrivals):
                waiting.pop()
            assert not waiting or waiting[-1].removal is None, f"an occupant was removed with {waiting[-1].removal}"
            return not waiting

        await until("a message at every seat", have_heard, ROUND_SECONDS_MAX)

    @asynccontextmanager
    async def measuring(self, what: str) -> AsyncIterator[None]:
        start, sent = time.monotonic(), self.announcer.sent
        logged = {node: len(self.cluster.log(node)) for node in NODES}
        yield
        await self.all_hear()
        arrivals = [first for record in self.crowd.seats.values() for first in record.firsts().values() if first.time > start]
        rate = sum(moment > start for moment in sent.values()) / (time.monotonic() - start)
        delay = max(arrival.time - sent[arrival.text] for arrival in arrivals)
        takeovers = [
            line for node in NODES for line in re.findall("the takeover of .* ms", self.cluster.log(node)[logged[node] :])
        ]
        print(f"{what}: {rate:.0f} messages a second, the slowest took {delay:.1f} s", *takeovers, sep="; ")

    async def judge(self) -> None:
        await self.announcer.stop()
        texts, acknowledged, seats = list(self.announcer.sent), self.announcer.acknowledged, self.crowd.seats
        # A message that a stopping node did not acknowledge counts if anybody got it.
        known = acknowledged | {arrival.text for record in seats.values() for arrival in record.arrivals}
        committed = {room: [text for text in texts[at::ROOMS] if text in known] for at, room in enumerate(self.rooms)}
        await until("the last messages", lambda: all(committed[room][-1] in seats[who, room].firsts() for who, room in seats))
        found = [(seat, what) for seat, record in seats.items() for what in violations(record, committed[seat[1]], False, 0)]
        print(f"{len(known)} messages, {sum(record.repeats() for record in seats.values())} repeated deliveries")
        assert not found and not self.crowd.errors, f"{len(found)} violations: {found[:5]} {self.crowd.errors[:5]}"


async def run(server: str, lab: Lab) -> None:
    site, crowd = await Setup(server, "component").start(lab, SETTINGS), Crowd()
    cluster, start = site.cluster, time.monotonic()
    rooms = [f"room{number}@{cluster.service}" for number in range(ROOMS)]
    await crowd.connect()
    await crowd.fill([(seat // ROOMS_EACH, rooms[seat % ROOMS]) for seat in range(PEOPLE * ROOMS_EACH)])
    print(f"{PEOPLE} occupants took {len(crowd.seats)} seats in {ROOMS} rooms in {time.monotonic() - start:.0f} s")
    trial = Trial(site, crowd, rooms)
    async with trial.measuring("no fault"):
        gateway = await cluster.gateway()
        cluster.avoid(gateway)
    async with trial.measuring("kill of the gateway"), faults.kill(site, gateway):
        await trial.all_hear()
    await cluster.healthy()
    async with trial.measuring("rolling restart"):
        start = time.monotonic()
        for node in NODES:
            cluster.avoid(node)
            async with faults.drain(site, node):
                pass
            await cluster.healthy()
        print(f"all nodes restarted in {time.monotonic() - start:.0f} s")
    await trial.judge()
