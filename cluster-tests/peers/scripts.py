"""Finds the scenarios, and plays one with `scansion`."""

import asyncio
import re
import tomllib
from asyncio.subprocess import PIPE, STDOUT, Process
from fnmatch import fnmatch
from functools import partial
from pathlib import Path

from .lab import HERE, ROOT, Lab, until
from .network import PEER
from .servers import DOMAIN
from .sites import Setup, Site

SPEC = ROOT / "spec"

# A step may have to wait for a failover on a busy machine.
STEP_MS_MAX = 10_000


def scenarios(lab: Lab) -> list[Path]:
    return [script for directory in (SPEC, *lab.given_scenarios) for script in sorted(directory.rglob("*.scs"))]


def named(patterns: list[str], scripts: list[Path]) -> set[Path]:
    found: set[Path] = set()
    for pattern in patterns:
        matches = {script for script in scripts if script.match(f"{pattern}.scs")}
        assert matches, f"{pattern} in exceptions.toml names no scenario"
        found |= matches
    return found


def exceptions(setup: Setup, scripts: list[Path]) -> list[Path]:
    found: set[Path] = set()
    for kind, entries in tomllib.loads((HERE / "exceptions.toml").read_text()).items():
        assert kind in ("own_server", "refused"), f"{kind} is no kind of exception"
        for entry in entries:
            assert entry["reason"]
            if fnmatch(str(setup), entry.get("setups", "*")):
                found |= named(entry["scenarios"], scripts) - named(entry.get("but", []), scripts)
    return sorted(found)


def chosen(lab: Lab, setup: Setup) -> list[Path]:
    scripts = scenarios(lab)
    if lab.scenario_pattern:
        return [script for script in scripts if re.search(lab.scenario_pattern, str(script))]
    excepted = exceptions(setup, scripts)
    print(f"{len(excepted)} of {len(scripts)} scenarios are exceptions")
    return [script for script in scripts if script not in excepted]


def with_service(scripts: list[Path]) -> list[Path]:
    """The other scenarios never reach Conclave when their clients are at a peer."""
    return [script for script in scripts if "conference.localhost" in script.read_text()]


def rooms(script: Path) -> list[str]:
    return re.findall(r"([\w.-]+)@conference\.localhost", script.read_text())


class Player:
    def __init__(self, lab: Lab, site: Site, step_ms_max: int = STEP_MS_MAX) -> None:
        self.site = site
        self.verdicts: list[bool] = []
        self.command = [str(lab.scansion), f"--at={PEER}:5222", f"--timeout={step_ms_max}"]
        self.command += ["--exact", f"--extra-dir={SPEC}/extra", "--relayed"]
        self.command += [f"--domain=localhost={DOMAIN}", f"--domain=conference.localhost={site.cluster.service}"]

    async def start(self, script: Path, *flags: str) -> Process:
        return await asyncio.create_subprocess_exec(*self.command, *flags, script, stdin=PIPE, stdout=PIPE, stderr=STDOUT)

    async def finish(self, play: Process) -> None:
        """Ends the pause of a play, if it has one, and notes the verdict."""
        report, _ = await play.communicate(b"\n")
        self.verdicts.append(play.returncode == 0)
        if play.returncode != 0:
            print(report.decode())

    async def await_leaves(self, scripts: list[Path]) -> None:
        """A peer closes a client's stream before the rooms answer its leaves. The next client of that JID would get those."""
        await self.await_empty_rooms(scripts)
        await self.site.connected()

    async def await_empty_rooms(self, scripts: list[Path]) -> None:
        for room in {room for script in scripts for room in rooms(script)}:
            await until(f"all to leave {room}", partial(self.site.cluster.is_empty, f"{room}@{self.site.cluster.service}"))

    def conclude(self) -> None:
        print(f"{sum(self.verdicts)} of {len(self.verdicts)} scenarios passed")
        assert self.verdicts and all(self.verdicts)
