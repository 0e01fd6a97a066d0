"""The peer serves a shared ban list, and has the spammer's account."""

import asyncio
import json
import re
from dataclasses import dataclass
from hashlib import sha256
from itertools import count

from ..cluster import FEW_SHARDS, Cluster, Settings
from ..crowd import attach
from ..lab import Lab, until
from ..servers import CROWD, DOMAIN, LISTS, Server
from ..sites import Setup, Site
from ..stream import body, shown
from ..xmpp import JOIN, Client

PUBSUB = "http://jabber.org/protocol/pubsub"
NODE = "muc_bans_sha256"
LIST = f"{LISTS}/{NODE}"
BYSTANDER = f"user2@{DOMAIN}"
LINES = count()

# Prosody cannot page. With this limit, 100 items fit only into discovery's answer, and 300 into none.
SMALL_STANZAS: Settings = {"limits.stanza_bytes_max": 20_000}
REPORT = f"<report xmlns='urn:xmpp:reporting:1' reason='urn:xmpp:reporting:spam'><text>{'spam ' * 20}</text></report>"

# ejabberd needs two pages.
FILLERS = {"prosody": 100, "ejabberd": 520}
PUBLISHED_AT_ONCE = 20


def item(address: str, payload: str = "") -> str:
    return f"<item id='{sha256(address.encode()).hexdigest()}'>{payload}</item>"


@dataclass
class Maintainer:
    client: Client

    async def ask(self, request: str) -> None:
        await self.client.result("set", LISTS, f"<pubsub xmlns='{PUBSUB}'>{request}</pubsub>")

    async def create(self) -> None:
        options = {"FORM_TYPE": f"{PUBSUB}#node_config", "pubsub#max_items": "1000", "pubsub#send_last_published_item": "never"}
        fields = "".join(f"<field var='{name}'><value>{value}</value></field>" for name, value in options.items())
        await self.ask(f"<create node='{NODE}'/><configure><x xmlns='jabber:x:data' type='submit'>{fields}</x></configure>")

    async def add(self, *addresses: str) -> None:
        for first in range(0, len(addresses), PUBLISHED_AT_ONCE):
            items = [item(address, REPORT) for address in addresses[first : first + PUBLISHED_AT_ONCE]]
            await asyncio.gather(*(self.ask(f"<publish node='{NODE}'>{new}</publish>") for new in items))

    async def retract(self, address: str) -> None:
        await self.ask(f"<retract node='{NODE}' notify='true'>{item(address)}</retract>")


class Foreigner(Client):
    """Lists spare a host's own users, so its second component stands in for another server."""

    jid = f"user@{CROWD}/desk"

    def send(self, text: str) -> None:
        super().send(re.sub(r"^<(message|presence)", rf"<\1 from='{self.jid}'", text))


async def connect_spammer(site: Site) -> Client:
    if site.is_federated:
        return await site.server.log_in("user", "desk")

    spammer = Foreigner()
    await attach(spammer)
    return spammer


def account(client: Client) -> str:
    return client.jid.partition("/")[0]


def fillers(number: int) -> list[str]:
    return [f"bot{index}@spam.example" for index in range(number)]


async def is_listed(cluster: Cluster, address: str) -> bool:
    return LIST in await cluster.command("ban", "show", address)


async def await_voice(client: Client, room: str, has_voice: bool) -> None:
    async def holds() -> bool:
        text = f"line{next(LINES)}"
        client.send(f"<message to='{room}' type='groupchat' id='{text}'><body>{text}</body></message>")
        answer = await client.expect(f"the answer to {text}", lambda got: got.get("id") == text)
        return answer.get("type") == "groupchat" and body(answer) == text if has_voice else LIST in shown(answer)

    await until(f"{client.jid} to be {'heard' if has_voice else 'silenced'}", holds)


async def await_alarm(cluster: Cluster, words: str) -> None:
    async def is_raised() -> bool:
        return words in json.dumps(await cluster.status())

    await until(f"an alarm with `{words}`", is_raised)


async def kill_gateway(site: Site) -> None:
    gateway = await site.cluster.gateway()
    await site.cluster.stop(gateway)
    await site.cluster.gateway(other_than=gateway)
    site.cluster.start(gateway)
    await site.cluster.healthy()


async def check_ban(cluster: Cluster, spammer: Client, bystander: Client, room: str) -> None:
    await cluster.command("ban", "add", account(spammer))
    await bystander.expect("the spammer's removal", lambda got: got.get("type") == "unavailable")
    spammer.send(f"<presence to='{room}/again'>{JOIN}</presence>")
    refusal = await spammer.expect("a refusal", lambda got: got.get("from") == f"{room}/again")
    assert refusal.find(".//{*}forbidden") is not None, shown(refusal)


async def play(site: Site) -> None:
    cluster = site.cluster
    room = await cluster.create_room("hall")
    spammer = await connect_spammer(site)
    bystander, admin = [await site.server.log_in(name, "desk") for name in ("user2", "admin")]
    await spammer.join(room, "spammer")
    await bystander.join(room, "bystander")
    maintainer = Maintainer(admin)
    await maintainer.create()
    await maintainer.add(account(spammer), *fillers(FILLERS[site.server.name]))

    print("the gateway fetches the list")
    await cluster.command("settings", "set", "ban_lists", LIST)
    await await_voice(spammer, room, False)
    gateway = await cluster.gateway()
    await until("the whole list", lambda: f"entries={FILLERS[site.server.name] + 1}" in cluster.log(gateway))

    print("only the source's events count")
    forged = f"<event xmlns='{PUBSUB}#event'><items node='{NODE}'>{item(BYSTANDER)}</items></event>"
    admin.send(f"<message to='{cluster.service}' type='headline'>{forged}</message>")
    await admin.result("get", cluster.service, "<ping xmlns='urn:xmpp:ping'/>")
    await maintainer.retract(account(spammer))
    await await_voice(spammer, room, True)
    assert not await is_listed(cluster, BYSTANDER)

    print("the next gateway follows the list, also one that is too long to fetch")
    if site.server.name == "prosody":
        await maintainer.add(*fillers(300))
    await kill_gateway(site)
    await site.connected()
    if site.server.name == "prosody":
        await await_alarm(cluster, "stanza_bytes_max")
    await maintainer.add(account(spammer))
    await await_voice(spammer, room, False)
    await await_voice(bystander, room, True)
    assert not any(stanza.get("type") == "unavailable" for stanza in bystander.unread), "the list has removed an occupant"

    print("a ban removes the spammer")
    await check_ban(cluster, spammer, bystander, room)

    print("the list outlives its source and the gateway, but not the setting")
    await site.server.kill()
    await kill_gateway(site)
    await await_alarm(cluster, "its source does not answer")
    assert await is_listed(cluster, fillers(1)[0])
    await cluster.command("settings", "set", "ban_lists", "")
    assert not await is_listed(cluster, fillers(1)[0])


async def run(setup: Setup, lab: Lab) -> None:
    settings = FEW_SHARDS | (SMALL_STANZAS if setup.server == "prosody" else {})
    await play(await setup.start(lab, settings, Server(setup.server, has_lists=True, retry_seconds_max=1)))
