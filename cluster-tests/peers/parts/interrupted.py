"""The scenarios with a node killed in their middle. Many pause there side by side, and share the kill."""

import asyncio
import re
from asyncio.subprocess import Process
from collections import Counter
from pathlib import Path

from ..cluster import FEW_SHARDS
from ..lab import Lab, call
from ..scripts import SPEC, Player, chosen, exceptions, rooms, scenarios, with_service
from ..sites import Setup, Site
from . import excepted, traffic

# More would make the steps time out on two cores.
ABREAST_MAX = 30

# A scenario sees the others if it lists the rooms, or if its client is available for messages to the shared accounts.
SEES_OTHERS = re.compile(r"""to=['"]conference\.localhost|sends:\s*<presence(?![^>]*\bto=)""")

# The kill comes before the middle of these. There, two have a timer that is shorter than a failover. The third has an open IQ to
# an occupant, which a move of the session answers with an error.
EARLY = ("a-ban-that-ends", "a-loss-of-voice-that-ends", "6.6-querying-a-room-occupant")

# These can fail by chance: if the machine stalls, or the cluster balances its homes while an IQ to an occupant is open.
FRAGILE = (*EARLY, "17.4-iq-between-occupants")

# The sample then fits into one batch.
SAMPLE_EVERY = 7


def batches(scripts: list[Path]) -> list[list[Path]]:
    """The scenarios of one batch share no room and no session."""
    alone = [script for script in scripts if SPEC not in script.parents or SEES_OTHERS.search(script.read_text())]
    uses = {script: {*rooms(script), *re.findall(r"jid: (\S+)", script.read_text())} for script in scripts if script not in alone}
    found: list[list[Path]] = []
    for script, used in uses.items():
        fitting = [batch for batch in found if len(batch) < ABREAST_MAX and all(used.isdisjoint(uses[other]) for other in batch)]
        if fitting:
            fitting[0].append(script)
        else:
            found.append([script])
    return [[script] for script in alone] + found


def middle(lab: Lab, script: Path) -> int:
    """A step that receives. Right after one that sends, the kill may lose the stanza, as the manual says."""
    steps = re.findall(r"(?m)^ *(\d+) +line .* receives", call(lab.scansion, "--list-steps", script))
    return int(steps[2 if script.stem in EARLY else (len(steps) - 1) // 2])


class Killer:
    def __init__(self, lab: Lab, site: Site, role: str) -> None:
        self.lab, self.site, self.role = lab, site, role
        self.player = Player(lab, site)
        self.kills: Counter[str] = Counter()

    async def play(self, scripts: list[Path]) -> None:
        for batch in batches(scripts):
            paused = dict(zip(batch, await asyncio.gather(*map(self.play_half, batch)), strict=True))
            while paused:
                await self.kill_and_finish(paused)
            await self.player.await_leaves(batch)
        print("kills:", ", ".join(f"{count} of {victim}" for victim, count in self.kills.items()))
        self.player.conclude()

    async def play_half(self, script: Path) -> Process:
        pause = [f"--after-step={middle(self.lab, script)}", "--run=echo paused; read -r _"]
        play = await self.player.start(script, "--allow-repeats", *pause)
        assert play.stdout
        if (line := await play.stdout.readline()) != b"paused\n":
            print("before the kill:", line.decode(), end="")
        return play

    async def home(self, script: Path) -> int | None:
        """A scenario without a room asks the service, and so every home."""
        room = (rooms(script) or ["any"])[0]
        return (await self.site.cluster.ask("room_show", room=room)).get("home")

    async def kill_and_finish(self, paused: dict[Path, Process]) -> None:
        """Kills one node, and finishes the plays for which it had the role."""
        cluster = self.site.cluster
        gateway = await cluster.gateway()
        nodes = {script: gateway if self.role == "gateway" else await self.home(script) for script in paused}
        victim = next((node for node in nodes.values() if node and node != gateway), gateway)
        self.kills["the gateway" if victim == gateway else "another node"] += 1
        await cluster.stop(victim)
        if victim == gateway:
            await cluster.gateway(other_than=victim)
        # A peer without a stream returns its users' stanzas. Its stream may also have led through the victim to the gateway.
        await self.site.connected()
        await asyncio.gather(*(self.player.finish(paused.pop(script)) for script, node in nodes.items() if node == victim))
        cluster.start(victim)
        await cluster.healthy()


async def run(setup: Setup, role: str, lab: Lab) -> None:
    await Killer(lab, await setup.start(lab), role).play(with_service(chosen(lab, setup)))


async def sample(setup: Setup, lab: Lab) -> None:
    """Kills the gateway once in scenarios from all over the list, and once under traffic. Then tries the exceptions."""
    site = await setup.start(lab, FEW_SHARDS)
    scripts = [script for script in with_service(chosen(lab, setup))[::SAMPLE_EVERY] if script.stem not in FRAGILE]
    await Killer(lab, site, "gateway").play(max(batches(scripts), key=len))
    await traffic.play(site, "kill", rounds=1)
    await excepted.all_fail(lab, site, with_service(exceptions(setup, scenarios(lab))))
