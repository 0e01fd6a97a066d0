"""Moves a Prosody or ejabberd whose people log in by LDAP. The directory must stay in charge."""

import asyncio
from base64 import b64encode
from functools import partial
from pathlib import Path

from ... import certificates, network
from ...lab import PASSWORD, Lab, call, listening, spawn, until, write
from ...network import PEER, address
from ...stream import name
from ...xmpp import Client
from . import manual, people
from .move import FETCH, expect, start
from .old_server import OldServer

HOST = "ldap.example"
PORT = 3890
BASE = "dc=example"
MANAGER = f"cn=manager,{BASE}"
NAMES = "admin", "mira", "leaver", "early"
SECTION = "Logins by LDAP"

SLAPD = f"""include /etc/ldap/schema/core.schema
modulepath /usr/lib/ldap
moduleload back_mdb
database mdb
suffix {BASE}
rootdn {MANAGER}
rootpw {PASSWORD}
directory data/ldap
"""

LOGINS = {
    "prosody": f'authentication = "ldap"\nldap_server = "{PEER}:{PORT}"\nldap_base = "{BASE}"',
    "ejabberd": f"auth_method: ldap\nldap_servers: [{PEER}]\nldap_port: {PORT}\nldap_base: {BASE}\n",
}


async def start_directory() -> None:
    Path("data/ldap").mkdir(parents=True)
    certificates.issue("ldap", [HOST])
    write("slapd.conf", f"TLSCertificateFile ldap.pem\nTLSCertificateKeyFile ldap.key\n{SLAPD}")

    entries = [f"dn: {BASE}\nobjectClass: dcObject\nobjectClass: organization\no: example\n"]
    for uid in NAMES:
        classes = "objectClass: person\nobjectClass: uidObject"
        entries.append(f"dn: uid={uid},{BASE}\n{classes}\ncn: {uid}\nsn: {uid}\nuserPassword: {PASSWORD}\n")
    call("slapadd", "-f", "slapd.conf", "-l", write("people.ldif", "\n".join(entries)))

    spawn("slapd", "slapd", "-d", "0", "-f", "slapd.conf", "-h", f"ldap://{PEER}:{PORT}")
    await until("slapd to listen", partial(listening, PEER, PORT))


def manage(tool: str, *words: str) -> None:
    call(tool, "-x", "-H", f"ldap://{PEER}:{PORT}", "-D", MANAGER, "-w", PASSWORD, *words)


async def logs_in(account: str, password: str) -> bool:
    client = await Client.connect(address(2), people.DOMAIN, has_tls=True)
    response = b64encode(f"\0{account}\0{password}".encode()).decode()
    client.send(f"<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='PLAIN'>{response}</auth>")
    verdict = await client.expect("a verdict", lambda got: name(got) in ("success", "failure"))
    client.close()
    return name(verdict) == "success"


async def run(server: str, lab: Lab) -> None:
    await start_directory()
    network.serve_names([f"--host-record={HOST},{PEER}"])
    (plain,) = manual.blocks(SECTION, "yaml")
    old = OldServer(server, LOGINS | {"ejabberd": LOGINS["ejabberd"] + plain})
    await start(lab, old, {"ldap_urls": [f"ldap://{HOST}:{PORT}"], "ldap_base": BASE, "ldap_ca_file": "ca.pem", "admins": []})

    admin, *others = await asyncio.gather(*map(people.log_in, NAMES))
    for client in others:
        await client.result("set", None, people.ROSTER.format("<item jid='friend@example.net'/>"))
    await people.enter(admin, people.GARDEN)
    await people.configure(admin, people.GARDEN, persistentroom=1)

    await manual.follow(server)
    await manual.follow(FETCH)
    expect(await manual.shell("! conclave import move 2>&1"), "nothing was imported", "--source password|ldap")
    # ejabberd exports no personal archives.
    import_files = partial(manual.follow, SECTION, accepts_loss=server == "ejabberd")

    # The import binds the others to their entries, so only the first one can miss a name.
    manage("ldapdelete", f"uid=early,{BASE}")
    expect(await import_files(), " new\n", "rooms: 1 new\n", "the directory lacks the name", f"  early@{people.DOMAIN}\n")

    # A new export of ejabberd would leave that account out.
    if server == "prosody":
        await manual.follow(server)
    expect(await import_files(), " unchanged\n")

    mira = await people.log_in("mira", has_moved=True)
    contacts = await mira.result("get", None, people.ROSTER.format(""))
    assert [item.get("jid") for item in contacts.iterfind("*/{*}item")] == ["friend@example.net"]
    assert await logs_in("leaver", PASSWORD)

    manage("ldapdelete", f"uid=leaver,{BASE}")
    manage("ldappasswd", "-s", "changed", f"uid=mira,{BASE}")
    for account in "early", "leaver", "mira":
        assert not await logs_in(account, PASSWORD), f"{account} logs in with the old password"
    assert await logs_in("mira", "changed")
