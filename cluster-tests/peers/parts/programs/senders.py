"""Debian's programs and libraries send at one node, and a user at another node gets their messages."""

import os
import sys
from collections.abc import Awaitable, Callable
from pathlib import Path

from ... import certificates, manual, network
from ...cluster import FEW_SHARDS, OWN_ACCOUNTS, Cluster
from ...lab import PASSWORD, WAIT_SECONDS_MAX, Lab, call, write
from ...xmpp import Client

HERE = Path(__file__).resolve().parent

# As in the manual.
DOMAIN = "example.org"
SENDER = f"alerts@{DOMAIN}"
RECEIVER = f"juliet@{DOMAIN}"
ROOM = f"garden@conference.{DOMAIN}"


def call_in_time(*command: str | Path) -> str:
    return call("timeout", str(WAIT_SECONDS_MAX), *command)


def follow(heading: str) -> None:
    for script in manual.blocks("guide/scripts.md", heading, "sh"):
        call_in_time("bash", "-ec", script.replace("PASSWORD", PASSWORD))


async def go_sendxmpp(receiver: Client) -> None:
    await receiver.join(ROOM, "Juliet")
    follow("Post to a room from a script")
    post = await receiver.hear("The backup is done.")
    assert post.get("from") == f"{ROOM}/Backup", post.attrib

    message = write("message", "by direct TLS")
    call_in_time("go-sendxmpp", "--file", "alerts.conf", "--tls", "--jserver", f"{DOMAIN}:5223", "--message", message, RECEIVER)
    await receiver.hear("by direct TLS")


async def sendxmpp(receiver: Client) -> None:
    account = write("sendxmpprc", f"{SENDER} {PASSWORD}\n")
    message = write("message", "from Perl")

    call_in_time("sendxmpp", "--file", account, "--tls", "--tls-ca-path", "ca.pem", "--message", message, RECEIVER)
    await receiver.hear("from Perl")


async def gloox(receiver: Client) -> None:
    call("g++", "-Wall", "-Werror", "-o", "gloox_sender", HERE / "gloox_sender.cpp", "-lgloox")

    xml = call_in_time("./gloox_sender", SENDER, PASSWORD, RECEIVER, "from C++")
    assert "mechanism='SCRAM-SHA-1-PLUS'" in xml, xml
    await receiver.hear("from C++")


async def slixmpp(receiver: Client) -> None:
    for version, mechanism in ("TLSv1_2", "SCRAM-SHA-256-PLUS"), ("TLSv1_3", "PLAIN"):
        text = f"under {version}"
        used = call_in_time(sys.executable, HERE / "slixmpp_sender.py", SENDER, PASSWORD, RECEIVER, text, version)

        assert used.strip() == mechanism, used
        await receiver.hear(text)


PROGRAMS = {"go-sendxmpp": go_sendxmpp, "sendxmpp": sendxmpp, "gloox": gloox, "slixmpp": slixmpp}


async def run(program: Callable[[Client], Awaitable[None]], lab: Lab) -> None:
    certificates.issue("conclave", [DOMAIN, f"conference.{DOMAIN}"])
    network.serve_names([f"--host-record={DOMAIN},{network.address(1)}"])
    os.environ["HOME"] = str(Path.cwd())
    # The programs trust the system's CAs. Only this case sees the mount.
    call("mount", "--bind", "ca.pem", "/etc/ssl/certs/ca-certificates.crt")

    cluster = Cluster(lab.conclave, OWN_ACCOUNTS | FEW_SHARDS | {"domain": DOMAIN})
    await cluster.form()
    await cluster.add_account("alerts", 1)
    await cluster.create_room("garden")

    receiver = await cluster.new_user("juliet", 2)
    receiver.send("<presence/>")
    await program(receiver)

    assert "stream_refused" not in cluster.log(1), cluster.log(1)
