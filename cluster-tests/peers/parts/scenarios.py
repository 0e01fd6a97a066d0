"""The scenarios in exact mode, with the clients at a peer and the rooms at Conclave."""

from ..lab import Lab
from ..scripts import Player, chosen
from ..sites import Setup


async def run(setup: Setup, lab: Lab) -> None:
    player = Player(lab, await setup.start(lab))
    for script in chosen(lab, setup):
        await player.finish(await player.start(script))
        await player.await_leaves([script])
    player.conclude()
