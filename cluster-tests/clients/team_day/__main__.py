"""python -m team_day PROGRAM DIR RESULTS

DIR is a temporary directory, with that of `conclave dev` in DIR/cluster. RESULTS gets the pictures and logs.
"""

import logging
import sys
import time
from contextlib import ExitStack
from pathlib import Path

from .cluster import Cluster
from .steps import STEPS
from .team import Team, assert_no_error


def play(team: Team) -> None:
    start = time.monotonic()
    for number, (name, step) in enumerate(STEPS.items(), 1):
        team.step = f"{number:02}-{name}"
        print(f"{team.step}, after {time.monotonic() - start:.0f} s")
        try:
            step(team)
        finally:
            for member in team.members:
                team.photograph(member)
        for member in team.members:
            assert_no_error(member)
    print(f"passed in {time.monotonic() - start:.0f} s")


def main(program: Path, directory: Path, results: Path) -> None:
    logging.basicConfig(filename=results / "slixmpp.log", format="%(asctime)s %(name)s %(message)s")
    logging.getLogger("slixmpp.xmlstream.xmlstream").setLevel(logging.DEBUG)
    with ExitStack() as cleanup:
        play(Team(Cluster(program, directory / "cluster", cleanup), directory, results, cleanup))


main(*map(Path, sys.argv[1:]))
