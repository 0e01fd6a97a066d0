"""What users do at the old server, and what they must find at Conclave."""

from datetime import datetime
from typing import NamedTuple

from ...network import PEER, address
from ...stream import shown
from ...xmpp import Client

DOMAIN = "example.org"
SERVICE = f"conference.{DOMAIN}"
GARDEN, KITCHEN, BRIEF = (f"{name}@{SERVICE}" for name in ("garden", "küche", "brief"))
MUC = "http://jabber.org/protocol/muc"
ROSTER = "<query xmlns='jabber:iq:roster'>{}</query>"
BOOKMARKS = "<query xmlns='jabber:iq:private'><storage xmlns='storage:bookmarks'>{}</storage></query>"

LETTERS = ["first letter", "second letter"]


class Archived(NamedTuple):
    id: str
    second: datetime
    sender: str
    text: str


async def log_in(account: str, has_moved: bool = False) -> Client:
    return await Client.log_in(address(2) if has_moved else PEER, f"{account}@{DOMAIN}/desk", has_tls=has_moved)


async def enter(client: Client, room: str, password: str = "") -> str:
    """Returns the subject, or the condition of the refusal."""
    client.unread.clear()
    join = f"<x xmlns='{MUC}'><history maxstanzas='0'/><password>{password}</password></x>"
    client.send(f"<presence to='{room}/{client.jid.partition('@')[0]}'>{join}</presence>")
    end = await client.expect(f"the subject of {room}", lambda got: got.findall("{*}subject") or got.findall("{*}error"))
    return end.findtext("{*}subject", "") + "".join(child.tag.rpartition("}")[2] for child in end.findall("{*}error/*")[:1])


async def configure(owner: Client, room: str, **options: object) -> None:
    """Sets those of the options that the server's form has."""
    form = await owner.result("get", room, f"<query xmlns='{MUC}#owner'/>")
    options |= {"FORM_TYPE": f"{MUC}#roomconfig", "mam": 1}
    names = {(var := field.get("var", "")).removeprefix("muc#roomconfig_"): var for field in form.iterfind(".//{*}field")}
    fields = "".join(
        f"<field var='{var}'><value>{options[name]}</value></field>" for name, var in names.items() if name in options
    )
    await owner.result("set", room, f"<query xmlns='{MUC}#owner'><x xmlns='jabber:x:data' type='submit'>{fields}</x></query>")


async def affiliate(owner: Client, room: str, account: str, affiliation: str) -> None:
    await owner.result(
        "set", room, f"<query xmlns='{MUC}#admin'><item jid='{account}@{DOMAIN}' affiliation='{affiliation}'/></query>"
    )


async def talk(client: Client, room: str, subject: str, count: int) -> None:
    client.send(f"<message to='{room}' type='groupchat'><subject>{subject}</subject></message>")
    for number in range(count):
        client.say(room, f"{subject} &lt;{number}&gt;\n庭")
    await client.hear(f"{subject} <{count - 1}>\n庭")


async def page(client: Client, room: str | None, cursor: str = "") -> list[Archived]:
    """Without a room, reads the account's archive. Leaves the stanzas unread."""
    client.unread.clear()
    limits = f"<set xmlns='http://jabber.org/protocol/rsm'><max>50</max>{cursor}</set>"
    await client.result("set", room, f"<query xmlns='urn:xmpp:mam:2'>{limits}</query>")
    return [
        Archived(
            result.attrib["id"],
            datetime.fromisoformat(result.findall("*/{*}delay")[0].attrib["stamp"]).replace(microsecond=0),
            result.findall("*/{*}message")[0].attrib["from"],
            result.findtext(".//{*}body", ""),
        )
        for stanza in client.unread
        for result in stanza.iterfind("{*}result")
    ]


async def archives(client: Client) -> dict[str, list[Archived]]:
    found = {room: await page(client, room) for room in (GARDEN, KITCHEN)}
    for room, messages in found.items():
        while more := await page(client, room, f"<after>{messages[-1].id}</after>"):
            messages.extend(more)
    return found


async def write_letters(mira: Client, *texts: str) -> None:
    """Zoë is not available, so they wait for her."""
    for text in texts:
        mira.say(f"zoë@{DOMAIN}", text, "chat")
    await mira.result("get", None, ROSTER.format(""))


async def settle() -> Client:
    """Fills the old server. Returns the owner of the rooms, who stays in them."""
    for account in "admin", "mira", "zoë", "noise":
        await Client.register(PEER, account, DOMAIN)
    mira, zoe = await log_in("mira"), await log_in("zoë")
    await zoe.result("set", None, ROSTER.format(f"<item jid='mira@{DOMAIN}' name='Mira'><group>Gärtner</group></item>"))
    for client, other, kind in (zoe, "mira", "subscribe"), (mira, "zoë", "subscribed"):
        client.send(f"<presence to='{other}@{DOMAIN}' type='{kind}'/>")
        await client.result("get", None, ROSTER.format(""))
    await zoe.result("set", None, BOOKMARKS.format(f"<conference jid='{KITCHEN}'><password>thyme</password></conference>"))
    await zoe.result("set", None, f"<block xmlns='urn:xmpp:blocking'><item jid='noise@{DOMAIN}'/></block>")
    await write_letters(mira, "read before the switch")
    for room in GARDEN, KITCHEN, BRIEF:
        await enter(mira, room)
        await configure(mira, room, persistentroom=int(room != BRIEF), publicroom=int(room == GARDEN), whois="moderators")
    await configure(mira, KITCHEN, membersonly=1, whois="anyone", passwordprotectedroom=1, roomsecret="thyme")
    await affiliate(mira, KITCHEN, "zoë", "member")
    await affiliate(mira, GARDEN, "noise", "outcast")
    await talk(mira, GARDEN, "Seeds", 5)
    await talk(mira, KITCHEN, "Рецепты", 3)
    return mira


async def go_on(mira: Client) -> None:
    """What happens after the first import. The messages fill more than one of ejabberd's pages."""
    await Client.register(PEER, "late", DOMAIN)
    await affiliate(mira, GARDEN, "late", "outcast")
    await talk(mira, GARDEN, "Tomatoes in März", 300)

    zoe = await log_in("zoë")
    zoe.send("<presence/>")
    await zoe.hear("read before the switch")
    zoe.send("<presence type='unavailable'/>")
    await zoe.result("get", None, ROSTER.format(""))
    await write_letters(mira, *LETTERS)


async def find_their_data(zoe: Client) -> None:
    (contact,) = (await zoe.result("get", None, ROSTER.format(""))).findall("*/{*}item")
    assert contact.attrib == {"jid": f"mira@{DOMAIN}", "name": "Mira", "subscription": "to"}, shown(contact)
    assert contact.findtext("{*}group") == "Gärtner", shown(contact)
    bookmarks = await zoe.result("get", None, BOOKMARKS.format(""))
    assert bookmarks.findtext(f".//{{*}}conference[@jid='{KITCHEN}']/{{*}}password") == "thyme", shown(bookmarks)


async def find_their_messages(zoe: Client, old_archive: list[Archived]) -> None:
    assert await page(zoe, None) == old_archive

    noise, mira = [await log_in(account, has_moved=True) for account in ("noise", "mira")]
    noise.say(f"zoë@{DOMAIN}", "blocked", "chat")
    await noise.expect("a refusal", lambda got: got.get("type") == "error")

    zoe.unread.clear()
    zoe.send("<presence/>")
    await write_letters(mira, "after the switch")
    await zoe.hear("after the switch")
    assert zoe.texts() == LETTERS


async def find_their_rooms(zoe: Client) -> None:
    mira, noise, late = [await log_in(account, has_moved=True) for account in ("mira", "noise", "late")]
    listed = await noise.result("get", SERVICE, "<query xmlns='http://jabber.org/protocol/disco#items'/>")
    assert [item.get("jid") for item in listed.iterfind("*/{*}item")] == [GARDEN], shown(listed)
    await mira.result("get", GARDEN, f"<query xmlns='{MUC}#owner'/>")
    for client, room, password, expected in (
        (noise, GARDEN, "", "forbidden"),
        (late, GARDEN, "", "forbidden"),
        (noise, KITCHEN, "thyme", "registration-required"),
        (zoe, KITCHEN, "", "not-authorized"),
        (zoe, KITCHEN, "thyme", "Рецепты"),
        (zoe, GARDEN, "", "Tomatoes in März"),
    ):
        got = await enter(client, room, password)
        assert got == expected, f"{client.jid} in {room}: {got}"


async def find_the_archives(zoe: Client, old: dict[str, list[Archived]]) -> None:
    assert await archives(zoe) == old
    for room, messages in old.items():
        found = messages[-1:]
        while more := await page(zoe, room, f"<before>{found[0].id}</before>"):
            found = more + found
            assert any(f"mira@{DOMAIN}" in shown(stanza) for stanza in zoe.unread) == (room == KITCHEN), f"real JIDs in {room}"
        assert found == messages
    zoe.say(GARDEN, "We have moved")
    await zoe.hear("We have moved")
    assert [new.text for new in await page(zoe, GARDEN, f"<after>{old[GARDEN][-1].id}</after>")] == ["We have moved"]
