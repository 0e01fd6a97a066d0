"""The scenarios in exact mode, with the clients at a peer and the rooms at Conclave."""

from ..lab import Lab
from ..scripts import Player, chosen, exceptions, scenarios
from ..sites import Setup, Site
from ..stream import shown
from . import excepted


async def relays_vcards(site: Site) -> None:
    """The scenarios with vCards are exceptions, because they also test the account's server."""
    room = await site.cluster.create_room("cards")
    asker, owner = await site.server.log_in("user", "cards"), await site.server.log_in("user2", "cards")
    await owner.result("set", None, "<vCard xmlns='vcard-temp'><FN>Bruno</FN></vCard>")
    await asker.join(room, "asker")
    await owner.join(room, "owner")
    card = await asker.result("get", f"{room}/owner", "<vCard xmlns='vcard-temp'/>")
    assert card.findtext("{*}vCard/{*}FN") == "Bruno" and "user2" not in shown(card), shown(card)


async def run(setup: Setup, lab: Lab) -> None:
    player = Player(lab, await setup.start(lab))
    for script in chosen(lab, setup):
        await player.finish(await player.start(script))
        await player.await_leaves([script])
    player.conclude()
    await relays_vcards(player.site)
    if not lab.scenario_pattern:
        await excepted.all_fail(lab, player.site, exceptions(setup, scenarios(lab)))
