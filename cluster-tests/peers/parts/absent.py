"""An absent member's server pushes for the copies that a room sends it."""

import asyncio
from xml.etree.ElementTree import Element

from ..crowd import attach
from ..lab import Lab, until
from ..network import NODES, PEER
from ..servers import CROWD, DOMAIN, Server
from ..sites import Setup, Site
from ..stream import Stream, shown
from ..xmpp import Client

WISH = "{http://tigase.org/protocol/muc}offline"
# The most that a room takes.
WISHES_MAX = 100
INVITATION_ID = "invitation"


async def wish(member: Client, room: str) -> None:
    """As Siskin does, which needs the field in the form."""
    form = await member.result("get", room, "<query xmlns='jabber:iq:register'/>")
    assert WISH in [field.get("var") for field in form.iterfind(".//{*}field")], shown(form)

    values = {"muc#register_roomnick": member.jid.partition("@")[0], WISH: "1"}
    fields = "".join(f"<field var='{var}'><value>{value}</value></field>" for var, value in values.items())
    await member.result("set", room, f"<query xmlns='jabber:iq:register'><x xmlns='jabber:x:data' type='submit'>{fields}</x></query>")


async def invite(owner: Client, room: str, member: Client) -> None:
    address = member.jid.partition("/")[0]
    invitation = f"<x xmlns='http://jabber.org/protocol/muc#user'><invite to='{address}'/></x>"
    owner.send(f"<message to='{room}' id='{INVITATION_ID}'>{invitation}</message>")
    await member.expect(f"the invitation of {address}", lambda got: got.findall(".//{*}invite"))


async def available(site: Site, account: str) -> Client:
    client = await site.server.log_in(account, "phone")
    client.send("<presence/>")
    await client.pings(DOMAIN, 5)
    return client


async def expect_push(site: Site, service: Stream, room: str, text: str) -> None:
    def has_text(got: Element) -> bool:
        return text in [value.text for value in got.iterfind(".//{*}notification//{*}value")]

    async def is_pushed() -> bool:
        """A copy can be lost while a crashed node is replaced."""
        await site.cluster.say(room, text)
        return await service.take(has_text, 6) is not None

    await until(f"the push of `{text}`", is_pushed)


async def run(setup: Setup, lab: Lab) -> None:
    site = await setup.start(lab, server=Server(setup.server, has_push=True))
    cluster, service = site.cluster, Stream()
    await attach(service)

    room = f"family@{cluster.service}"
    await cluster.command("room", "create", room, "membersonly=1", "--affiliate", f"user@{DOMAIN}=owner")
    owner, member = await available(site, "user"), await available(site, "user2")
    await owner.join(room, "Owner")
    await invite(owner, room, member)
    await wish(member, room)
    await member.result("set", None, f"<enable xmlns='urn:xmpp:push:0' jid='{CROWD}' node='phone'/>")
    member.close()

    await expect_push(site, service, room, "supper is ready")
    home = (await cluster.ask("room_show", room=room))["home"]
    await cluster.stop(home)
    await expect_push(site, service, room, "after a crash")
    cluster.start(home)
    await cluster.healthy()

    for number in range(1, WISHES_MAX):
        await Client.register(PEER, f"member{number}", DOMAIN)
        other = await available(site, f"member{number}")
        await invite(owner, room, other)
        await wish(other, room)
        other.close()

    def copies() -> int:
        return sum(cluster.counter("conclave_offline_copies_total", node) for node in NODES)

    async def chatter() -> None:
        while True:
            owner.say(room, "chatter")
            await asyncio.sleep(0.02)

    before, talk = copies(), asyncio.create_task(chatter())
    await until("the first of many copies", lambda: copies() > before)
    await invite(owner, room, await available(site, "user3"))
    await until("two rounds of copies", lambda: copies() >= before + 2 * WISHES_MAX)
    talk.cancel()

    # Prosody answers each copy with an error, which is no returned invitation. It can also return a real one: after the crash,
    # the new gateway repeats unconfirmed stanzas.
    await cluster.say(room, "the end")
    await owner.hear("the end")
    errors = [shown(got) for got in owner.unread if got.get("type") == "error" and got.get("id") != INVITATION_ID]
    assert not errors, errors
