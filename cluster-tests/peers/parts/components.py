"""biboumi and a slixmpp bot at a node that is not the gateway, before and after the gateway is killed."""

import asyncio
import sys
from functools import partial

from .. import certificates
from ..cluster import DOMAIN, OWN_ACCOUNTS, Cluster
from ..lab import (
    SECRET,
    WAIT_SECONDS_MAX,
    Lab,
    listening,
    spawn,
    until,
    write,
    write_settings,
)
from ..network import PEER, address
from ..sites import OUR_DOMAINS, PING_SECONDS_MAX
from ..xmpp import Client
from .numbered import numbered_talk

BRIDGE, BOTS = f"irc.{DOMAIN}", f"bots.{DOMAIN}"
CHANNEL = f"#hall%{PEER}@{BRIDGE}"
# ngircd slows down a user who sends more.
IRC_LINES_PER_SECOND = 2


class IrcUser:
    async def join(self, nick: str = "ivy") -> None:
        await until("the IRC server", lambda: listening(PEER, 6667))
        self.reader, self.writer = await asyncio.open_connection(PEER, 6667)
        self.send(f"NICK {nick}\r\nUSER {nick} 0 * :{nick}")
        await self.hear(" 001 ")
        self.send("JOIN #hall")
        await self.hear(" 366 ")

    def send(self, line: str) -> None:
        self.writer.write(f"{line}\r\n".encode())

    async def hear(self, text: str) -> None:
        await asyncio.wait_for(self.reader.readuntil(text.encode()), WAIT_SECONDS_MAX)


async def connected(ann: Client) -> None:
    for domain in BRIDGE, BOTS:
        await until(f"{domain} to connect", partial(ann.pings, domain, PING_SECONDS_MAX))


async def converse(ann: Client, ivy: IrcUser, room: str, when: str) -> None:
    for to, kind in (room, "groupchat"), (f"echo@{BOTS}", "chat"):
        ann.say(to, f"echo {kind} {when}", kind)
        await ann.hear(f"{kind} {when}")
    ann.say(CHANNEL, f"to IRC {when}")
    await ivy.hear(f"PRIVMSG #hall :to IRC {when}")
    for to in "#hall", "ann":
        ivy.send(f"PRIVMSG {to} :to {to} {when}")
        await ann.hear(f"to {to} {when}")


async def run(lab: Lab) -> None:
    certificates.issue("conclave", OUR_DOMAINS)
    listed = write("components", f"{BRIDGE} {SECRET}\n{BOTS} {SECRET}\n")
    cluster = Cluster(lab.conclave, OWN_ACCOUNTS | {"component_listen": ["0.0.0.0:5347"], "components_file": listed})
    spawn("ngircd", "ngircd", "--nodaemon", "--config", write_settings("ngircd.conf", address=PEER))
    await cluster.form()
    gateway = await cluster.gateway()
    cluster.avoid(gateway)
    room, ann, ivy = await cluster.create_room("hall"), await cluster.new_user("ann", cluster.bystander), IrcUser()
    spawn("biboumi", "biboumi", write_settings("biboumi.cfg", domain=BRIDGE, node=address(cluster.bystander)))
    spawn("bot", sys.executable, "-m", "peers.bot", BOTS, SECRET, address(cluster.bystander), room)
    await asyncio.gather(connected(ann), ivy.join())
    items = await ann.result("get", DOMAIN, "<query xmlns='http://jabber.org/protocol/disco#items'/>")
    assert {BRIDGE, BOTS} <= {item.get("jid") for item in items.iter()}
    await ann.join(room, "ann")
    await ann.expect("the bot's presence", lambda got: got.get("from") == f"{room}/echo")
    await ann.join(CHANNEL, "ann")
    await converse(ann, ivy, room, "before")
    assert await cluster.gateway() == gateway
    async with numbered_talk(lambda text: ivy.send(f"PRIVMSG #hall :{text}"), [ann], IRC_LINES_PER_SECOND):
        await cluster.stop(gateway)
        ann.say(room, "echo meanwhile")
        for text in "echo meanwhile", "meanwhile":
            await ann.hear(text)
    await connected(ann)
    await converse(ann, ivy, room, "after")
    assert not any(stanza.get("type") == "unavailable" for stanza in ann.unread), "somebody left"
    ann.close()
    await ivy.hear("PART #hall")
