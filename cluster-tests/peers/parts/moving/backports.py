"""Moves the Prosody and ejabberd of Debian's backports, with the marks that only newer versions put on an account."""

import shutil
from pathlib import Path

from ...lab import PASSWORD, ROOT, Lab, call
from ...network import PEER
from ...xmpp import Client
from . import manual, move, people
from .directory import logs_in
from .move import expect
from .old_server import PROSODY_MODULES

# `.ci/backports` fills it.
UNPACKED = ROOT / "target/backports/root"

BANNED, PARDONED = "tybalt", "romeo"
BAN = {
    "prosody": f"prosodyctl shell user disable {{}}@{people.DOMAIN}",
    "ejabberd": f"ejabberdctl ban_account {{}} {people.DOMAIN} spam",
}
PARDON = {
    "prosody": f"prosodyctl shell user enable {{}}@{people.DOMAIN}",
    "ejabberd": f"ejabberdctl unban_account {{}} {people.DOMAIN}",
}


def cover_installed_programs() -> None:
    """Only this case sees the mount, so the machine keeps its versions."""
    # The overlay is read-only, and the old server mounts a directory here.
    PROSODY_MODULES.mkdir(parents=True, exist_ok=True)
    call("mount", "-t", "overlay", "-o", f"lowerdir={UNPACKED}/usr:/usr", "overlay", "/usr")


def share_a_group() -> None:
    """The export reads the settings anew, so Prosody needs no restart."""
    settings = Path("/etc/prosody/prosody.cfg.lua")
    settings.write_text('groups_file = "groups.txt"\n' + settings.read_text().replace('"roster",', '"roster", "groups",'))

    members = f"{PARDONED}@{people.DOMAIN}\n{BANNED}@{people.DOMAIN} = Tybalt Capulet\n"
    settings.with_name("groups.txt").write_text(f"[Verona]\n{members}\n[Strangers]\nparis@example.net\n")


async def find_the_group() -> None:
    member = await people.log_in(PARDONED, has_moved=True)
    (contact,) = (await member.result("get", None, people.ROSTER.format(""))).findall("*/{*}item")
    assert contact.attrib == {"jid": f"{BANNED}@{people.DOMAIN}", "name": "Tybalt Capulet", "subscription": "both"}, contact.attrib
    assert contact.findtext("{*}group") == "Verona"


async def run(server: str, lab: Lab) -> None:
    cover_installed_programs()
    await move.run(server, lab)

    for account in BANNED, PARDONED:
        await Client.register(PEER, account, people.DOMAIN)
        await manual.shell(BAN[server].format(account))
    await manual.shell(PARDON[server].format(PARDONED))
    if server == "prosody":
        share_a_group()

    # The rooms are in use by now, and the accounts in use take no more offline messages.
    await manual.follow(server)
    shutil.rmtree("move/rooms")
    report = await manual.follow("Import", accepts_loss=True)
    expect(report, f"warning: the account is suspended\n  {BANNED}@{people.DOMAIN}\n", "accounts: 2 new, 5 unchanged\n")
    assert "left out: the attribute" not in report, report

    assert await logs_in(PARDONED, PASSWORD)
    assert not await logs_in(BANNED, PASSWORD)
    await manual.shell("conclave export back --accept-loss && ! grep -r jabber:ejabberd:banned back")
    if server == "prosody":
        expect(report, "groups: 1 new\n")
        await find_the_group()
