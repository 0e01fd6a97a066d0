"""Whatever the old server has refused must be refused after the move."""

from ...lab import WAIT_SECONDS_MAX, Lab
from ...network import PEER
from ...stream import body
from ...xmpp import IDS, Client
from . import manual, people
from .move import FETCH, start
from .old_server import OldServer

HALL, CLUB = (f"{name}@{people.SERVICE}" for name in ("hall", "club"))
RANKS = {"member": "member", "visitor": "none", "banned": "outcast"}
NAMES = ["owner", *RANKS]


async def reaches(client: Client, to: str, kind: str, listener: Client) -> bool:
    """Whether `listener` gets the message. Otherwise its sender must get an error."""
    text = f"try {next(IDS)}"
    client.send(f"<message to='{to}' type='{kind}' id='{text}'><body>{text}</body></message>")
    # The room answers in order, so the error precedes the result.
    await client.request("get", to.partition("/")[0], "<query xmlns='http://jabber.org/protocol/disco#info'/>")
    if any(got.get("id") == text and got.get("type") == "error" for got in client.unread):
        return False
    await listener.expect(text, lambda got: body(got) == text)
    return True


async def allowed(has_moved: bool) -> set[str]:
    """All that works, as "NAME VERB ROOM"."""
    clients = {name: await people.log_in(name, has_moved) for name in NAMES}
    found = set()
    for room in HALL, CLUB:
        for name, client in clients.items():
            tries = {
                "reads": await client.queries_archive(room, WAIT_SECONDS_MAX),
                "joins": await people.enter(client, room) == "",
                "speaks": await reaches(client, room, "groupchat", clients["owner"]),
                "whispers": await reaches(client, f"{room}/owner", "chat", clients["owner"]),
            }
            found |= {f"{name} {verb} {room}" for verb, works in tries.items() if works}
    return found


async def run(server: str, lab: Lab) -> None:
    await start(lab, OldServer(server), {})
    for name in "admin", *NAMES:
        await Client.register(PEER, name, people.DOMAIN)

    owner = await people.log_in("owner")
    for room in HALL, CLUB:
        await people.enter(owner, room)
        muted = {"moderatedroom": 1, "members_by_default": 0, "allow_private_messages_from_visitors": "nobody"}
        await people.configure(owner, room, persistentroom=1, membersonly=int(room == CLUB), **muted)
        for name, rank in RANKS.items():
            await people.affiliate(owner, room, name, rank)

    before = await allowed(has_moved=False)
    assert {f"member speaks {CLUB}", f"visitor joins {HALL}"} <= before, before
    assert not {f"visitor speaks {HALL}", f"visitor reads {CLUB}", f"banned joins {HALL}"} & before, before

    for section in "Prepare Conclave", server, FETCH:
        await manual.follow(section)
    # ejabberd exports no personal archives.
    await manual.follow("Import", accepts_loss=server == "ejabberd")

    after = await allowed(has_moved=True)
    assert after == before, f"newly allowed: {after - before}; newly refused: {before - after}"
