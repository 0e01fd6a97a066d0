"""A user of Prosody spams a room. Gajim reports it, and the admin reads the report, bans and purges."""

from collections.abc import Callable

from peers import certificates, servers
from peers.network import PEER, ip
from peers.xmpp import JOIN, Client

from ..client import DOMAIN
from ..gajim import Gajim
from ..team import await_text
from ..waiting import in_loop, until
from . import image
from .internet import OWN_ADDRESS
from .machine import Machine
from .mistakes import SETTINGS
from .team_site import ROOM, Site, enter

SPAMMER = f"user@{servers.DOMAIN}"
SPAM = [f"Cheap pills, offer {number}" for number in (1, 2, 3)]
INNOCENT = "Who let that in?"


def spam(site: Site) -> None:
    ada = site.found()
    prosody = federate(site.first)
    site.first.run(f"conclave room affiliate {ROOM} {servers.DOMAIN} member --domain")
    enter(ada)
    gajim = site.invite(Gajim, "gajim")

    spammer = in_loop(send_spam(prosody))
    for reader in ada, gajim:
        await_text(reader, ROOM, SPAM[-1])
    gajim.say(ROOM, INNOCENT)
    await_text(ada, ROOM, INNOCENT)
    until("Gajim shows the spam", lambda: SPAM[-1] in gajim.chat_text())

    gajim.report_spam(SPAMMER)
    ada.show(DOMAIN)
    report = ada.visible(".chat-msg__text").filter(has_text=SPAMMER).inner_text()
    assert gajim.jid in report and "spam" in report, report
    print(f"  the admin reads: {report}")
    ada.show(ROOM)

    site.first.run(f"conclave ban add {SPAMMER}")
    until("the admin sees the spammer leave", lambda: ada.is_online() and ada.leaves)
    in_loop(assert_stays_out(spammer))

    site.first.run(f"conclave room purge --sender {SPAMMER} --since 1h --yes")
    await_only_innocent("the web chat", ada.shown_text)
    await_only_innocent("Gajim", gajim.chat_text)
    assert ada.leaves == [f"{ROOM}/Pills"], f"the admin saw {ada.leaves} leave"
    print("  the spammer is out, and both clients show only the innocent line")


def federate(machine: Machine) -> servers.Server:
    ip(f"address add {PEER} dev lo")
    machine.run(f"ip route add {PEER} via {OWN_ADDRESS}")
    certificates.issue("peer", [servers.DOMAIN])
    prosody = servers.Server("prosody", has_dialback=True)
    in_loop(prosody.start())

    settings = f's2s_networks = ["{PEER}"]\\ns2s_ca_file = "{image.CA_FILE}"'
    machine.run(f"sed -i 's|^s2s_push_only.*|{settings}|' {SETTINGS}; systemctl restart conclave")
    until("the node takes clients", lambda: machine.listens(443))
    return prosody


async def send_spam(prosody: servers.Server) -> Client:
    spammer = await prosody.log_in("user", "bot")
    await spammer.join(ROOM, "Pills")
    for text in SPAM:
        spammer.say(ROOM, text)
    return spammer


async def assert_stays_out(spammer: Client) -> None:
    spammer.send(f"<presence to='{ROOM}/Again'>{JOIN}</presence>")
    answer = await spammer.expect("the answer to a join", lambda stanza: stanza.get("from") == f"{ROOM}/Again")
    assert answer.find("{*}error/{*}forbidden") is not None, "the banned spammer did not get `forbidden`"


def await_only_innocent(client: str, shown: Callable[[], str]) -> None:
    until(f"{client} shows no spam", lambda: not any(text in shown() for text in SPAM))
    assert INNOCENT in shown(), f"{client} has lost the innocent line"
