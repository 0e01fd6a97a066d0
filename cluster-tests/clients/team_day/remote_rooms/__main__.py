"""python -m team_day.remote_rooms PROGRAM CASE, in namespaces of its own and in the directory for the results."""

import os
import sys
from contextlib import ExitStack
from itertools import cycle
from pathlib import Path

from peers import network
from peers.lab import Lab, call

from ..client import Client
from ..converse import Converse
from ..dino import Dino
from ..gajim import Gajim
from ..profanity import Profanity
from ..team import await_room
from ..waiting import in_loop
from .changes import Changes
from .guests import guest, prepare_machine
from .places import PLACES, Place
from .talk import Talk

KINDS: list[type[Client]] = [Gajim, Dino, Profanity, Converse]


def play(place: Place, story: Talk | Changes, cleanup: ExitStack, screenshots: ExitStack) -> list[str]:
    """Returns the faults."""
    cluster = place.cluster
    gateway = in_loop(cluster.gateway())
    survivors = [node for node in network.NODES if node != gateway]

    clients = [guest(kind, place, node, cleanup) for kind, node in zip(KINDS, cycle(survivors))]
    for client in clients:
        screenshots.callback(client.screenshot, Path(f"{client}.png"))
        client.start()
        await_room(client, place.room)
        client.open_chat(place.room)

    def total(metric: str) -> int:
        return sum(cluster.counter(f"conclave_remote_{metric}_total", node) for node in survivors)

    assert in_loop(cluster.gateway()) == gateway, "the gateway has moved to a node with clients"
    repairs_before = total("repairs")
    story.play(clients, gateway)

    faults = [*story.faults_at_room(), *(fault for client in clients for fault in story.faults(client))]
    repairs, incomplete, removals = total("repairs") - repairs_before, total("repairs_incomplete"), total("gap_notices")
    print(f"  {repairs} repairs, {incomplete} of them incomplete; {removals} removals")
    if repairs < len(clients) or incomplete or removals:
        faults.append("the metrics do not show a complete repair of each seat")

    return faults + [f"node {node} has panicked" for node in network.NODES if "panicked" in cluster.log(node)]


def main(program: Path, case: str) -> None:
    assert os.getpid() == 1, "a case changes routes and mounts, so it needs namespaces of its own"
    call("mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", "/run")
    os.environ["HOME"] = os.environ["TMPDIR"] = "/run"
    network.create()

    place = in_loop(PLACES[case](Lab(program, scansion=Path(), rounds=None, scenario_pattern="", given_scenarios=[])))
    story = Changes(place, [kind.__name__.lower() for kind in KINDS]) if case == "changes" else Talk(place)
    prepare_machine()
    # These close in reverse order, so the screenshots show running clients.
    with ExitStack() as cleanup, ExitStack() as screenshots:
        faults = play(place, story, cleanup, screenshots)
    sys.exit("\n".join(faults) or 0)


main(Path(sys.argv[1]), sys.argv[2])
