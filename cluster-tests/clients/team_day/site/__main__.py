"""Runs the chosen cases, each in a process with namespaces and a control group of its own."""

import argparse
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from contextlib import ExitStack
from pathlib import Path

from peers.lab import UNSHARE, call

from ..waiting import until
from .cases import CASES
from .team_site import Site


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="team-site")
    parser.add_argument("program", type=Path)
    parser.add_argument("results", type=Path)
    parser.add_argument("cases", nargs="*", default=list(CASES))
    parser.add_argument("--inside", type=Path, metavar="CGROUP", help=argparse.SUPPRESS)

    arguments = parser.parse_args()
    if unknown := set(arguments.cases) - CASES.keys():
        parser.error(f"there is no case {', '.join(unknown)}; choose from: {', '.join(CASES)}")
    return arguments


def create_cgroup() -> Path:
    """Each machine's systemd needs a part of the hierarchy for itself. It lies below our own group, whose limits still hold."""
    hierarchy = call("findmnt", "--first-only", "--noheadings", "--types=cgroup2", "--output=TARGET").strip()
    own = Path("/proc/self/cgroup").read_text().rpartition("0::")[2].strip()
    return Path(tempfile.mkdtemp(prefix="team-site-", dir=hierarchy + own))


def remove_cgroup(cgroup: Path) -> None:
    until("the machines have ended", lambda: "populated 0" in (cgroup / "cgroup.events").read_text())
    for directory, _, _ in os.walk(cgroup, topdown=False):
        os.rmdir(directory)


def passes(case: str, program: Path, results: Path) -> bool:
    print(f"== {case}, with screenshots and logs in {results}")
    shutil.rmtree(results, ignore_errors=True)
    results.mkdir(parents=True)

    cgroup = create_cgroup()
    inside = [sys.executable, "-um", "team_day.site", str(program), ".", case, f"--inside={cgroup}"]
    try:
        return subprocess.call(["setpriv", "--pdeathsig", "KILL", *UNSHARE, *inside], cwd=results) == 0
    finally:
        remove_cgroup(cgroup)


def run_inside(case: str, program: Path, cgroup: Path) -> None:
    assert os.getpid() == 1, "a case changes routes and mounts, so it needs namespaces of its own"
    call("mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", "/run")
    # Chromium keeps its CAs in the home directory.
    os.environ["HOME"] = os.environ["TMPDIR"] = "/run"

    with ExitStack() as cleanup:
        CASES[case](Site(program, cgroup, cleanup))

    for log in Path().glob("machine*.log"):
        assert b"panicked" not in log.read_bytes(), f"{log} has a panic"


def main(arguments: argparse.Namespace) -> None:
    if arguments.inside:
        run_inside(arguments.cases[0], arguments.program, arguments.inside)
        return

    signal.signal(signal.SIGTERM, signal.default_int_handler)
    if failed := [case for case in arguments.cases if not passes(case, arguments.program, arguments.results / case)]:
        sys.exit("failed: " + " ".join(failed))


main(parse())
