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
from .steps import OFFICE
from .team import Devices, await_room, await_text
from .waiting import until
from .with_slixmpp import Slixmpp

PROMISED = 300  # seconds: `resume_seconds_max`
LATE_LEAVE = 35  # seconds after a new login, by which the former session has left: `detach_grace_ms` and a margin
LINE_EVERY = 5  # seconds


class Meeting:
    """Three clients of the doomed node, and a witness at another."""

    def __init__(self, devices: Devices) -> None:
        self.victims: list[Client] = [devices.account(kind, DOOMED_NODE) for kind in (Gajim, Converse, Dino)]
        self.witness = devices.account(Slixmpp, SURVIVORS[1])
        self.members = [*self.victims, self.witness]
        self.speakers: dict[str, Client] = {}  # by line
        self.said_at = time.monotonic()

    def begin(self) -> None:
        for member in self.members:
            # After a resumption, Converse takes some lines from the archive, and cannot decrypt those.
            member.uses_omemo = False
            member.start()

        owner, *guests = self.members
        owner.make_group(OFFICE)
        await_room(owner, OFFICE)
        for guest in guests:
            owner.invite(OFFICE, guest.jid)
            guest.accept_invitation(OFFICE)
            await_room(guest, OFFICE)

    def say(self, speaker: Client) -> str:
        line = f"Line {len(self.speakers) + 1} of {speaker}"
        speaker.open_chat(OFFICE)
        speaker.say(OFFICE, line)
        self.speakers[line] = speaker
        self.said_at = time.monotonic()
        return line

    def await_line(self, line: str) -> None:
        for reader in self.members:
            if reader is not self.speakers[line]:
                await_text(reader, OFFICE, line)

    def take_turns(self) -> None:
        for member in self.members:
            self.await_line(self.say(member))

    def await_return(self, since: float) -> None:
        """The witness talks until each client has one of these lines."""
        lines = {self.say(self.witness)}
        away = list(self.victims)

        def are_back() -> bool:
            if time.monotonic() > self.said_at + LINE_EVERY:
                lines.add(self.say(self.witness))
            for client in [client for client in away if lines.intersection(client.decrypted(OFFICE))]:
                print(f"  {client} is back after {time.monotonic() - since:.0f} s")
                away.remove(client)
            return not away

        until("all clients are back", are_back, PROMISED)


def play(meeting: Meeting, cluster: Cluster, outage: str) -> None:
    meeting.begin()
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

    time.sleep(LATE_LEAVE)
    meeting.take_turns()
    assert not meeting.witness.leaves, f"{meeting.witness} saw {meeting.witness.leaves} leave"
    for line in meeting.speakers:
        meeting.await_line(line)
    print(f"  nobody was seen leaving, and each has all {len(meeting.speakers)} lines once")


def main(program: Path, directory: Path, results: Path, outage: str, route: str) -> None:
    print(f"{outage}, {route}")
    logging.basicConfig(filename=results / "slixmpp.log")
    with ExitStack() as cleanup:
        nodes = directory / "cluster"
        cluster = ProxiedCluster(program, nodes, results, cleanup) if route == "haproxy" else Cluster(program, nodes, cleanup)
        devices = Devices(cluster, directory, results, cleanup)
        meeting = Meeting(devices)
        try:
            play(meeting, cluster, outage)
        finally:
            devices.step = "01-end"
            for client in meeting.victims:
                devices.photograph(client)


main(Path(sys.argv[1]), Path(sys.argv[2]), Path(sys.argv[3]), *sys.argv[4:])
