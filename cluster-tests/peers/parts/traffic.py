"""Faults under 200 messages a second: half from a client of the peer, half from inside the cluster."""

import asyncio
import random
import time
from statistics import median

from ..faults import FAULTS, Fault, restart_peer
from ..judge import speech_violations, violations
from ..lab import Lab, until, write
from ..servers import Server
from ..sites import Setup, Site
from ..talk import MESSAGES_PER_SECOND, Announcer, Occupant

ROUNDS = 20

# The talk before a fault: longer than the second after which the gateway asks for a confirmation. It varies, so that faults
# hit all phases of that second.
LEAD_SECONDS = (2, 3)

# The first messages of the talk are confirmed by then, and must not come again.
CONFIRMED_SECONDS = 0.1

# The talk after the cluster is healthy again.
TRAIL_SECONDS = 0.5

# So many messages in a row show that ejabberd no longer spreads them over a dead stream too.
STEADY_MESSAGES = 20

# Above `remote_patience_seconds`, after which a peer's occupants are removed.
RECOVERY_SECONDS_MAX = 120


class Round:
    """One fault, in a room of its own."""

    def __init__(self, site: Site, room: str, occupants: list[Occupant]) -> None:
        self.site, self.room, self.occupants = site, room, occupants
        self.speaker = occupants[0]
        self.announcer = Announcer(site.cluster, [room], MESSAGES_PER_SECOND / 2)
        self.speaking = asyncio.create_task(self.speaker.speak(room, MESSAGES_PER_SECOND / 2))
        self.start = time.monotonic()

    async def flows(self, with_speech: bool, lasting_seconds: float = 0) -> None:
        moment = time.monotonic() + lasting_seconds

        def has_arrived() -> bool:
            all_hear = all(occupant.is_past(self.announcer.sent, moment) for occupant in self.occupants)
            return all_hear and (not with_speech or self.speaker.is_past(self.speaker.sent, moment))

        await until(f"new messages or a removal in {self.room}", has_arrived, RECOVERY_SECONDS_MAX)

    async def end_of_outage(self) -> int:
        """Waits until the peer's client is heard steadily again. Returns the number of its next message."""
        known = len(self.speaker.sent)

        def is_steady() -> bool:
            last = [number for number in self.speaker.echoes() if number >= known][-STEADY_MESSAGES:]
            return self.speaker.has_ended() or (len(last) == STEADY_MESSAGES == last[-1] - last[0] + 1)

        await until(f"the peer's messages or a removal in {self.room}", is_steady, RECOVERY_SECONDS_MAX)
        return len(self.speaker.sent)

    async def suffer(self, fault: Fault, gateway: int) -> None:
        await self.flows(with_speech=True, lasting_seconds=random.uniform(*LEAD_SECONDS))
        print(f"{time.strftime('%X')} {self.room.partition('@')[0]}, node {gateway}: ", end="")
        first = max(self.speaker.echoes()) + 1
        async with fault.hold(self.site, gateway):
            await self.flows(with_speech=False)
            end = await self.end_of_outage() if fault.awaits_speech else None
        end = end or await self.end_of_outage()
        # The talk goes on while the former gateway comes back, because it might disturb its successor.
        await self.site.cluster.healthy()
        await self.flows(with_speech=True, lasting_seconds=TRAIL_SECONDS)
        self.speaking.cancel()
        await until("the last echo", lambda: self.speaker.is_past(self.speaker.sent, max(self.speaker.sent.values())))
        self.outage = range(first, len(self.speaker.sent) if self.speaker.has_ended() else end)
        await self.announcer.stop()
        await self.site.connected()

    async def committed(self) -> list[str]:
        """Ends the talk with a last message, and reads the archive."""
        assert await self.site.cluster.say(self.room, "end")
        await until("the last message", lambda: all(occupant.is_past({"end": 1}, 1) for occupant in self.occupants))
        reader = await self.site.server.log_in("user3", "reader")
        texts = await reader.archive(self.room)
        reader.close()
        for occupant in self.occupants:
            occupant.client.on_stanza = lambda _: None
        return texts

    async def judge(self, fault: Fault) -> list[str]:
        committed = await self.committed()
        found = speech_violations(list(self.speaker.sent), committed, self.outage, self.site.peer_keeps_order)
        found += [f"{text} is not archived" for text in self.announcer.acknowledged - set(committed)]
        for occupant in self.occupants:
            occupant.record.is_disconnected = fault.hold is restart_peer
            found += violations(occupant.record, committed, fault.may_leave, self.start + CONFIRMED_SECONDS)
            occupant.client.close()
        records = [occupant.record for occupant in self.occupants]
        self.pause, self.repeats = max(record.pause() for record in records), max(record.repeats() for record in records)
        self.removed = sum(record.removal is not None for record in records)
        missed = len(self.speaker.sent.keys() - set(committed))
        print(f"{len(committed)} messages, pause {self.pause:.2f} s, {self.repeats} repeats, {self.removed} removed; ", end="")
        print(f"of the peer's, {missed} missing, {self.speaker.bounced} bounced", *found, sep="\n  VIOLATION: ")
        if found:
            write(f"{self.room}.txt", "\n".join(map(str, [committed, self.outage, *records])))
        return found


async def begin(site: Site, name: str) -> Round:
    room = await site.cluster.create_room(name)
    clients = [await site.server.log_in(account, name) for account in ("user", "user2")]
    for number, client in enumerate(clients):
        await client.join(room, f"nick{number}")
    return Round(site, room, [Occupant(client) for client in clients])


async def play(site: Site, name: str, rounds: int) -> None:
    fault, played, found = FAULTS[name], [], []
    for number in range(min(rounds, fault.rounds_max or rounds)):
        gateway = await site.cluster.gateway()
        site.cluster.avoid(gateway)
        played.append(await begin(site, f"round{number + 1}"))
        await played[-1].suffer(fault, gateway)
        found += await played[-1].judge(fault)
    pauses, repeats = [one.pause for one in played], [one.repeats for one in played]
    print(f"{name}, {len(played)} times: pause median {median(pauses):.2f} s, max {max(pauses):.2f} s; ", end="")
    print(f"repeats median {median(repeats):.0f}, max {max(repeats)}; {sum(one.removed for one in played)} removed")
    assert not found, found


async def run(setup: Setup, fault: str, lab: Lab) -> None:
    # The second kill can hit a handshake, and ejabberd would then stay away for minutes.
    server = Server(setup.server, retry_seconds_max=5) if fault == "double-kill" else None
    await play(await setup.start(lab, server=server), fault, lab.rounds or ROUNDS)
