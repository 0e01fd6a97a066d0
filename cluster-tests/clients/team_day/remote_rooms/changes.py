"""A gap swallows the changes of a private room. The clients must show the room as it is, from stanzas that the home makes up."""

import re
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from xml.etree.ElementTree import Element

from peers import network, servers, xmpp
from peers.stream import body, codes

from ..client import DOMAIN, Client
from ..converse import Converse
from ..dino import Dino
from ..team import assert_no_error
from ..waiting import in_loop, until
from .guests import joins, xml_of
from .places import Place

PRIVATE = """<query xmlns='http://jabber.org/protocol/muc#owner'><x xmlns='jabber:x:data' type='submit'>
<field var='FORM_TYPE'><value>http://jabber.org/protocol/muc#roomconfig</value></field>
<field var='muc#roomconfig_membersonly'><value>1</value></field>
<field var='muc#roomconfig_whois'><value>anyone</value></field></x></query>"""

# The members at the room's side, by their first nicks.
LEAVER, OUTCAST, MOVER, NEWCOMER = "Leaver", "Outcast", "Mover", "Newcomer"
MOVED = "Settler"

SUBJECT = "The second act"
MISSED = "A newcomer speaks"

# Linux's default. The peer's stream must outlast the gap, although the clients take their time.
TCP_RETRIES = "15"


class Changes:
    def __init__(self, place: Place, users: list[str]) -> None:
        assert place.owner is not None, "the room needs an owner"
        self.place, self.room, self.owner = place, place.room, place.owner
        self.clients: list[Client] = []
        self.members: dict[str, xmpp.Client] = {}
        # Another thread reads these.
        self.seen: list[Element] = []
        in_loop(self.furnish(users))

    async def furnish(self, users: list[str]) -> None:
        self.owner.on_stanza = self.note
        await self.owner.result("set", self.room, PRIVATE)
        for user in users:
            await self.affiliate(f"{user}@{DOMAIN}", "member")

        for nick in LEAVER, OUTCAST, MOVER, NEWCOMER:
            await xmpp.Client.register(network.PEER, nick.lower(), servers.DOMAIN)
            await self.affiliate(address_of(nick), "member")
            self.members[nick] = await xmpp.Client.log_in(network.PEER, f"{address_of(nick)}/desk")

        for nick in LEAVER, OUTCAST, MOVER:
            await self.members[nick].join(self.room, nick)

    def note(self, stanza: Element) -> None:
        self.seen.append(stanza)
        self.owner.unread.append(stanza)

    async def affiliate(self, jid: str, affiliation: str) -> None:
        item = f"<item jid='{jid}' affiliation='{affiliation}'/>"
        await self.owner.result("set", self.room, f"<query xmlns='http://jabber.org/protocol/muc#admin'>{item}</query>")

    def play(self, clients: list[Client], gateway: int) -> None:
        self.clients = clients
        self.all_say("before")

        Path("/proc/sys/net/ipv4/tcp_retries2").write_text(TCP_RETRIES)
        network.swallow_streams(True)
        renamed = [client for client in clients if new_nick(client) != client.user]
        for client in renamed:
            client.change_nick(self.room, new_nick(client))
        for client in renamed:
            until(f"the room has renamed {client}", partial(self.has_renamed, client))
        in_loop(self.change_room())

        in_loop(self.place.cluster.stop(gateway))
        network.swallow_streams(False)
        for client in clients:
            until(f"{client} shows the missed line", partial(self.shows, client, MISSED))
        self.all_say("after")

    async def change_room(self) -> None:
        self.members[LEAVER].send(f"<presence to='{self.room}/{LEAVER}' type='unavailable'/>")
        self.members[MOVER].send(f"<presence to='{self.room}/{MOVED}'/>")
        await self.affiliate(address_of(OUTCAST), "outcast")
        self.owner.send(f"<message to='{self.room}' type='groupchat'><subject>{SUBJECT}</subject></message>")

        await self.members[NEWCOMER].join(self.room, NEWCOMER)
        self.members[NEWCOMER].say(self.room, MISSED)
        await self.owner.hear(MISSED)

    def all_say(self, when: str) -> None:
        lines = {client: f"{client} talks {when}" for client in self.clients}
        for client, line in lines.items():
            client.say(self.room, line)

        for client in self.clients:
            for line in lines.values():
                until(f"{client} shows {line!r}", partial(self.shows, client, line))

    def shows(self, client: Client, line: str) -> bool:
        return line in client.transcript(self.room)

    def has_renamed(self, client: Client) -> bool:
        return any(stanza.get("from") == f"{self.room}/{client.user}" and "303" in codes(stanza) for stanza in self.seen.copy())

    def faults_at_room(self) -> Iterator[str]:
        heard = {body(stanza): stanza.get("from") for stanza in self.seen.copy()}
        for client in self.clients:
            if (speaker := heard.get(f"{client} talks after")) != f"{self.room}/{new_nick(client)}":
                yield f"{client} has talked as {speaker}"

    def faults(self, client: Client) -> Iterator[str]:
        nicks = {"counter", NEWCOMER, MOVED, *map(new_nick, self.clients)}
        former = {LEAVER, OUTCAST, MOVER, *(other.user for other in self.clients)}
        listed = set(re.findall(r"\w+", client.occupant_list(self.room))) & (nicks | former)
        print(f"  {client} lists {sorted(listed)}")

        # Converse lists absent members too.
        if listed != nicks | ({LEAVER} if isinstance(client, Converse) else set()):
            yield f"{client} lists {sorted(listed)}, but the room has {sorted(nicks)}"

        shown = client.transcript(self.room)
        if doubled := {line for line in shown if shown.count(line) > 1}:
            yield f"{client} shows {doubled} twice"
        if SUBJECT not in xml_of(client):
            yield f"{client} lacks the subject"
        if joins(client) != 1:
            yield f"{client} has joined {joins(client)} times"

        assert_no_error(client)


def address_of(nick: str) -> str:
    return f"{nick.lower()}@{servers.DOMAIN}"


def new_nick(client: Client) -> str:
    """Dino follows a change of nick with a join of its own, which would end the repair."""
    return client.user if isinstance(client, Dino) else client.user.upper()
