"""Runs the chosen cases, each in a process with namespaces of its own."""

import argparse
import asyncio
import os
import shutil
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from fnmatch import fnmatch
from pathlib import Path

from . import network
from .cases import CASES, SELECTION
from .lab import ROOT, UNSHARE, Lab
from .parts.bridge import pictures


def parse() -> argparse.Namespace:
    target = Path(os.environ.get("CARGO_TARGET_DIR", ROOT / "target"))
    parser = argparse.ArgumentParser(prog=".ci/peers", epilog="cases: " + " ".join(CASES))
    parser.add_argument("cases", nargs="*", default=SELECTION, help="`all`, or beginnings of names, which may have *")
    parser.add_argument("--conclave", type=Path, default=target / "debug/conclave")
    parser.add_argument("--scansion", type=Path, default=target / "debug/scansion")
    parser.add_argument("--results", type=Path, default=target / "peers", help="gets the settings and logs of each case")
    parser.add_argument("--rounds", type=int, help="how often each fault hits; by default 20 in `traffic`, and 10 in `losses`")
    parser.add_argument("--scenarios", default="", metavar="REGEX", help="play only these, even if they are exceptions")
    parser.add_argument("--jobs", type=int, default=2, help="how many cases run side by side")
    parser.add_argument("--inside", help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    for pattern in arguments.cases:
        if not matching(pattern):
            parser.error(f"no case begins with {pattern}; --help lists them")
    for program in arguments.conclave, arguments.scansion:
        if not program.is_file():
            parser.error(f"{program} is missing; run `cargo build --workspace`")
    return arguments


def matching(pattern: str) -> list[str]:
    return [name for name in CASES if pattern == "all" or fnmatch(name, pattern + "*")]


def passes(name: str, results: Path) -> bool:
    directory, start = results / name, time.monotonic()
    shutil.rmtree(directory, ignore_errors=True)
    directory.mkdir(parents=True)
    command = ["setpriv", "--pdeathsig", "KILL", *UNSHARE, sys.executable, "-um", "peers", *sys.argv[1:], "--inside", name]
    with (directory / "report").open("w") as report:
        passed = subprocess.run(command, stdout=report, stderr=report, check=False).returncode == 0
    verdict = "ok" if passed else f"FAILED, with logs in {directory}"
    print(f"== {name}, {time.monotonic() - start:.0f} s: {verdict}\n{(directory / 'report').read_text()}", end="", flush=True)
    if passed:
        shutil.rmtree(directory / "data", ignore_errors=True)
    return passed


def run_inside(arguments: argparse.Namespace) -> None:
    assert os.getpid() == 1, "a case changes routes and mounts, so it needs namespaces of its own"
    given = [(ROOT / path).resolve() for path in os.environ.pop("CONCLAVE_SCENARIOS", "").split(":") if path]
    lab = Lab(arguments.conclave.resolve(), arguments.scansion.resolve(), arguments.rounds, arguments.scenarios, given)
    # A node would refuse this variable as an unknown setting.
    os.environ.pop("CONCLAVE_OLD", None)
    os.chdir(arguments.results / arguments.inside)
    network.create()
    asyncio.run(CASES[arguments.inside](lab))


def main(arguments: argparse.Namespace) -> None:
    if arguments.inside:
        run_inside(arguments)
        return
    names = list(dict.fromkeys(name for pattern in arguments.cases for name in matching(pattern)))
    if "slidge" in names:
        pictures.install()
    with ThreadPoolExecutor(arguments.jobs) as pool:
        verdicts = list(pool.map(lambda name: passes(name, arguments.results), names))
    failed = [name for name, passed in zip(names, verdicts, strict=True) if not passed]
    print(f"{sum(verdicts)} of {len(names)} cases passed")
    sys.exit("failed: " + " ".join(failed) if failed else 0)


main(parse())
