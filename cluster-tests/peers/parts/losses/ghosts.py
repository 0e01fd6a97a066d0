"""The peer crashes while its users are in quiet rooms. Their seats must end, so that they can return."""

import asyncio
import time
from functools import partial

from ...cluster import Settings
from ...lab import Lab, holds_within, keep_data_in_memory, until
from ...servers import Server
from ...sites import Setup, Site
from ...stream import name
from .conversation import seat
from .people import Person
from .rounds import ONE_SHARD, RETRY_SECONDS_MAX, ROUNDS

GONE_SECONDS_MAX = 60
USERS = 8

# Longer than the second after which the gateway asks for a confirmation.
QUIET_SECONDS = 2

# The users cannot all return beside their ghosts.
FEW_SESSIONS: Settings = {"limits.remote_sessions_max": 2 * USERS - 1}


async def arrive(site: Site, nick: str, rooms: list[str]) -> Person:
    person = Person(await site.server.log_in("user", nick))
    person.nick = nick
    for room in rooms:
        await seat([person], room)
    return person


async def fill(site: Site, number: int, rooms: list[str]) -> None:
    await asyncio.gather(*(arrive(site, f"user{number}-{place}", rooms) for place in range(USERS)))


def others(watcher: Person) -> int:
    """How many other occupants the watcher's client shows."""
    presences = [stanza for stanza in watcher.client.unread if name(stanza) == "presence"]
    types = {stanza.attrib["from"].partition("/")[2]: stanza.get("type") for stanza in presences}
    return sum(kind is None for nick, kind in types.items() if nick not in ("", watcher.nick))


async def crash(site: Site, number: int, watched: str, unwatched: str) -> None:
    await site.server.kill()
    await site.server.start()
    await site.connected()
    back = time.monotonic()

    # The watcher has the same address in each round, as many clients have. It must keep its seat.
    watcher = await arrive(site, "watcher", [watched])
    # The notice for its former seat may precede the answer to its join.
    watcher.removals.clear()

    async def are_gone() -> bool:
        return not others(watcher) and await site.cluster.is_empty(unwatched)

    have_gone = await holds_within(back + GONE_SECONDS_MAX - time.monotonic(), are_gone)
    print(f"round{number}: {others(watcher)} of {USERS} ghosts remain {time.monotonic() - back:.1f} s after the stream was back")
    assert have_gone, "a ghost remains"

    await fill(site, number, [watched, unwatched])
    watcher.say(watched, "groupchat", "welcome")
    await until("the watcher's own message", partial(watcher.inbox.live.get, "welcome"))
    assert others(watcher) == USERS and not watcher.removals, "a user who is online has lost a seat"


async def run(setup: Setup, lab: Lab) -> None:
    keep_data_in_memory()
    site = await setup.start(lab, ONE_SHARD | FEW_SESSIONS, Server(setup.server, retry_seconds_max=RETRY_SECONDS_MAX))
    watched, unwatched = await site.cluster.create_room("watched"), await site.cluster.create_room("unwatched")
    await fill(site, 0, [watched, unwatched])

    for number in range(1, (lab.rounds or ROUNDS) + 1):
        # Unconfirmed stanzas would come again after the crash, and their errors could give the ghosts away.
        await asyncio.sleep(QUIET_SECONDS)
        await crash(site, number, watched, unwatched)
