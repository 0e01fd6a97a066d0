"""python -m team_day.outages PROGRAM DIR RESULTS OUTAGE ROUTE

OUTAGE is `power` or `drain`, and ROUTE is `haproxy` or `direct`. The other arguments are those of the day.
"""

import logging
import sys
import time
from contextlib import ExitStack
from pathlib import Path

from .client import Client
from .cluster import DOOMED_NODE, SURVIVORS, Cluster
from .converse import Converse
from .dino import Dino
from .gajim import Gajim
from .haproxy import ProxiedCluster
from .meeting import Meeting
from .steps import OFFICE
from .team import Devices, await_room
from .with_slixmpp import Slixmpp


def begin(meeting: Meeting) -> None:
    for member in meeting.members:
        # After a resumption, Converse takes some lines from the archive, and cannot decrypt those.
        member.uses_omemo = False
        member.start()

    owner, *guests = meeting.members
    owner.make_group(OFFICE)
    await_room(owner, OFFICE)
    for guest in guests:
        owner.invite(OFFICE, guest.jid)
        guest.accept_invitation(OFFICE)
        await_room(guest, OFFICE)


def play(meeting: Meeting, cluster: Cluster, outage: str) -> None:
    begin(meeting)
    meeting.take_turns()

    began = time.monotonic()
    if outage == "power":
        cluster.cut_power()
        # The clients have not noticed yet, and write into their dead connections.
        for client in meeting.victims:
            meeting.say(client)
    else:
        cluster.drain_node()
    meeting.await_return(began)


def main(program: Path, directory: Path, results: Path, outage: str, route: str) -> None:
    print(f"{outage}, {route}")
    logging.basicConfig(filename=results / "slixmpp.log")
    with ExitStack() as cleanup:
        nodes = directory / "cluster"
        cluster = ProxiedCluster(program, nodes, results, cleanup) if route == "haproxy" else Cluster(program, nodes, cleanup)
        devices = Devices(cluster, directory, results, cleanup)
        victims: list[Client] = [devices.account(kind, DOOMED_NODE) for kind in (Gajim, Converse, Dino)]
        witness = devices.account(Slixmpp, SURVIVORS[1])
        meeting = Meeting(OFFICE, victims, witness)
        try:
            play(meeting, cluster, outage)
            meeting.end(witness.leaves)
        finally:
            devices.step = "01-end"
            for client in meeting.victims:
                devices.photograph(client)


main(Path(sys.argv[1]), Path(sys.argv[2]), Path(sys.argv[3]), *sys.argv[4:])
