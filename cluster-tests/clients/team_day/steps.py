"""The steps of the day. Most run once for each member, with the next member as its colleague."""

import subprocess
from collections.abc import Callable

from .client import ROOMS, Client, NotOffered
from .cluster import SURVIVORS
from .team import PASSWORD, Team, await_contact, await_room, await_text
from .waiting import PATIENCE, until
from .with_slixmpp import Slixmpp

OFFICE = f"office@{ROOMS}"
PRIVATE = {"muc_hidden", "muc_membersonly", "muc_nonanonymous", "muc_persistent"}
NEW_PASSWORD = "another-password"

# Clients scale and encode an avatar anew. Its colour survives that.
COLOURS = [(200, 0, 0), (0, 160, 0), (0, 0, 200), (230, 150, 0), (150, 0, 150)]
COLOUR_TOLERANCE = 8  # of 255, for JPEG


def each(step: Callable[[Team, Client, Client], None]) -> Callable[[Team], None]:
    def play(team: Team) -> None:
        for member, colleague in team.pairs():
            try:
                step(team, member, colleague)
            except NotOffered as reason:
                print(f"  {member}: skipped, because {reason}")
            else:
                print(f"  {member}: ok")

    return play


def log_in(team: Team) -> None:
    for member in team.members:
        member.start()


def befriend(asker: Client, asked: Client) -> None:
    asker.add_contact(asked.jid)
    asked.accept_contact(asker.jid)
    asker.confirm_contact(asked.jid)
    await_contact(asker, asked)
    await_contact(asked, asker)


def add_contacts(team: Team, member: Client, colleague: Client) -> None:
    """With two requests of each, all five know each other."""
    befriend(member, colleague)
    befriend(member, dict(team.pairs(2))[member])


def chat(team: Team, member: Client, colleague: Client) -> None:
    team.tell(member, colleague.jid, [colleague])
    team.tell(colleague, member.jid, [member])


def make_group(team: Team, owner: Client, room: str) -> None:
    owner.make_group(room)
    await_room(owner, room)
    until(f"{room} is private and persistent", lambda: PRIVATE <= team.witness.features(room))
    team.rooms[owner].append(room)


def accept_invitation(team: Team, guest: Client, room: str) -> None:
    guest.accept_invitation(room)
    await_room(guest, room)
    team.rooms[guest].append(room)


def invite_offline(team: Team, member: Client, colleague: Client) -> None:
    room = f"group-{member}@{ROOMS}"
    make_group(team, member, room)
    team.go_offline(colleague)
    member.invite(room, colleague.jid)
    text = team.say(member, colleague.jid)
    # A session's stanzas keep their order: when this one arrives, the server has taken the two before it.
    third = dict(team.pairs(2))[member]
    team.tell(member, third.jid, [third])
    colleague.start()
    accept_invitation(team, colleague, room)
    await_text(colleague, member.jid, text)
    team.tell(colleague, room, [member])
    team.tell(member, room, [colleague])


def meet(team: Team) -> None:
    owner, *guests = team.members
    make_group(team, owner, OFFICE)
    for guest in guests:
        owner.invite(OFFICE, guest.jid)
        accept_invitation(team, guest, OFFICE)
    for member in team.members:
        team.tell(member, OFFICE, team.members)


def convert(*arguments: str, image: bytes = b"") -> bytes:
    return subprocess.check_output(["convert", *arguments], input=image, timeout=PATIENCE)


def await_avatar(team: Team, viewer: Client, owner: Client) -> None:
    image = until(f"{viewer} has the avatar of {owner}", lambda: viewer.avatar(owner.jid))
    seen = tuple(convert("-", "-scale", "1x1!", "-depth", "8", "rgb:-", image=image))
    wanted = COLOURS[team.members.index(owner)]
    difference = max(abs(one - other) for one, other in zip(seen, wanted, strict=True))
    assert difference <= COLOUR_TOLERANCE, f"{viewer} sees {owner} in the colour {seen}, not {wanted}"


def set_avatar(team: Team, member: Client, colleague: Client) -> None:
    picture = member.device.home / "avatar.png"
    # The noise keeps the file from compressing to a few bytes, unlike any photo.
    colour = COLOURS[team.members.index(member)]
    convert("-size", "96x96", f"xc:rgb{colour}", "-attenuate", "0.2", "+noise", "Gaussian", f"png24:{picture}")
    member.set_avatar(picture)
    await_avatar(team, colleague, member)


def kill_node(team: Team) -> None:
    team.cluster.kill_node()
    # These leave while shards elect new homes, and while three of their readers have no connection.
    texts = {member: team.say(team.witness, member.jid) for member in team.members if member is not team.witness}
    for member, text in texts.items():
        await_text(member, team.witness.jid, text)
        await_room(member, OFFICE)
    for member in team.members:
        team.tell(member, OFFICE, team.members)


def restart(team: Team, member: Client, colleague: Client) -> None:
    team.go_offline(member)
    member.start()
    for room in team.rooms[member]:
        await_room(member, room)
    team.tell(member, OFFICE, [colleague])


def use_second_device(team: Team, member: Client, colleague: Client) -> None:
    with team.second_device(member) as second:
        for room in team.rooms[member]:
            await_room(second, room)
        await_contact(second, colleague)
        await_avatar(team, second, dict(team.pairs(-1))[member])
        team.tell(second, colleague.jid, [colleague, member])
        team.tell(colleague, member.jid, [member, second])
        team.tell(member, colleague.jid, [colleague, second])


def block(team: Team, member: Client, colleague: Client) -> None:
    pest = team.account(Slixmpp, SURVIVORS[0], f"pest{team.members.index(member) + 1}")
    pest.start()
    befriend(pest, member)
    team.tell(pest, member.jid, [member])
    until(f"{pest} sees {member} online", lambda: pest.sees_online(member.jid))
    member.block(pest.jid)
    until(f"{pest} sees {member} offline", lambda: not pest.sees_online(member.jid))
    text = team.say(pest, member.jid)
    until(f"{pest} gets service-unavailable", lambda: "service-unavailable" in pest.shown_text())
    team.tell(colleague, member.jid, [member])
    member.open_chat(pest.jid)
    assert text not in member.decrypted(pest.jid), f"{member} got a message from an address that it has blocked"
    pest.quit()


def change_password(team: Team, member: Client, colleague: Client) -> None:
    member.change_password(NEW_PASSWORD)
    member.device.password = NEW_PASSWORD
    until(f"the cluster accepts the new password of {member}", lambda: team.cluster.accepts(member.user, NEW_PASSWORD))
    assert not team.cluster.accepts(member.user, PASSWORD), f"the cluster still accepts the old password of {member}"
    restart(team, member, colleague)


STEPS: dict[str, Callable[[Team], None]] = {
    "login": log_in,
    "contacts": each(add_contacts),
    "chat": each(chat),
    "invitation": each(invite_offline),
    "meeting": meet,
    "avatar": each(set_avatar),
    "kill": kill_node,
    "restart": each(restart),
    "second-device": each(use_second_device),
    "block": each(block),
    "password": each(change_password),
}
