"""python -m team_day.many_rooms PROGRAM DIR RESULTS

The arguments are those of the day.
"""

import json
import sys
import time
from contextlib import ExitStack
from pathlib import Path

from .client import ROOMS
from .cluster import SURVIVORS, Cluster
from .gajim import Gajim
from .gtk import query
from .team import Devices, await_room
from .waiting import until

BOOKMARKS = [f"room{number:03}@{ROOMS}" for number in range(200)]
ROOMS_PER_GROUP = 50  # the server's limit
ECHO_SECONDS_MAX = 10
TEXT = "Good morning"


def give_bookmarks(cluster: Cluster, user: str) -> None:
    for first in range(0, len(BOOKMARKS), ROOMS_PER_GROUP):
        group = f"group{first}"
        cluster.run("group", "create", group, *(f"--room={room}" for room in BOOKMARKS[first : first + ROOMS_PER_GROUP]))
        cluster.run("group", "add", group, user)


def has_echo(gajim: Gajim) -> bool:
    """Gajim stores its line at once, and adds the room's id when the line comes back."""
    return any(query(gajim.data / "logs.db", "SELECT stanza_id FROM logs WHERE message = ?", TEXT))


def occupied_rooms(cluster: Cluster) -> int:
    return sum(room["occupants"] for room in json.loads(cluster.run("room", "list", "--json")))


def play(devices: Devices) -> None:
    gajim = devices.account(Gajim, SURVIVORS[0])
    gajim.uses_omemo = False
    give_bookmarks(devices.cluster, gajim.user)

    gajim.start()
    online = time.monotonic()
    await_room(gajim, BOOKMARKS[0])
    gajim.say(BOOKMARKS[0], TEXT)
    sent = time.monotonic()
    until(f"{gajim} has its line back", lambda: has_echo(gajim))
    echoed = time.monotonic()
    print(f"Gajim sent its line {sent - online:.1f} s after its login, and had it back {echoed - sent:.1f} s later")

    until(f"{gajim} is in all rooms", lambda: occupied_rooms(devices.cluster) == len(BOOKMARKS))
    devices.photograph(gajim)
    assert echoed - sent <= ECHO_SECONDS_MAX, f"the line took over {ECHO_SECONDS_MAX} s"
    print("passed")


def main(program: Path, directory: Path, results: Path) -> None:
    with ExitStack() as cleanup:
        play(Devices(Cluster(program, directory / "cluster", cleanup), directory, results, cleanup))


main(*map(Path, sys.argv[1:]))
