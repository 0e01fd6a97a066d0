"""What must hold of a running trial, with or without an engine.

As a program, it only checks that Compose can read the trial's file. usage: scenarios.py COMPOSE...
"""

import asyncio
import functools
import json
import os
import shutil
import ssl
import subprocess
import sys
import tempfile
from http.client import HTTPConnection
from pathlib import Path
from typing import Any, Protocol

DEPLOY = Path(__file__).resolve().parent.parent
NODES = ["node1", "node2", "node3"]
SCRIPTS = ["7.4-message-to-all", "7.5-private-message", "8.2-kicking-an-occupant"]
# For any one step. They need a few seconds, and more on a machine with other work.
SECONDS_MAX = 180


class Trial(Protocol):
    def conclave(self, node: str, *arguments: str, stdin: str = "") -> str: ...
    def address(self, node: str, port: int) -> tuple[str, int]: ...
    def kill(self, node: str) -> None: ...
    def up(self) -> None: ...


def run(*command: str | Path, stdin: str = "") -> str:
    done = subprocess.run(command, input=stdin, text=True, capture_output=True, timeout=SECONDS_MAX, check=False)
    if done.returncode:
        raise RuntimeError(f"{' '.join(map(str, command))} failed:\n{done.stdout}{done.stderr}")
    return done.stdout


def render(compose: list[str], directory: Path, settings: str = "DOMAIN=localhost") -> Any:
    """Reads a copy of compose.yaml with this .env, so that the caller's own trial and variables play no part."""
    directory.chmod(0o755)
    shutil.copy(DEPLOY / "compose.yaml", directory)
    (directory / ".env").write_text(settings)
    env = ["env", "-i", f"PATH={os.environ['PATH']}", f"HOME={Path.home()}"]
    # Docker looks for its Compose plugin there.
    if config := os.environ.get("DOCKER_CONFIG"):
        env.append(f"DOCKER_CONFIG={config}")

    project = ["--project-name", directory.name, "--file", str(directory / "compose.yaml")]
    return json.loads(run(*env, *compose, *project, "config", "--format", "json"))


async def copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    try:
        while data := await reader.read(65536):
            writer.write(data)
    finally:
        writer.close()


async def relay(node: tuple[str, int], from_client: asyncio.StreamReader, to_client: asyncio.StreamWriter) -> None:
    """Does STARTTLS for scansion, which has no TLS."""
    from_node, to_node = await asyncio.open_connection(*node)
    to_node.write(b"<stream:stream to='localhost' version='1.0' xmlns='jabber:client'")
    to_node.write(b" xmlns:stream='http://etherx.jabber.org/streams'>")
    await from_node.readuntil(b"</stream:features>")
    to_node.write(b"<starttls xmlns='urn:ietf:params:xml:ns:xmpp-tls'/>")
    await from_node.readuntil(b"/>")
    self_signed = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    self_signed.check_hostname = False
    self_signed.verify_mode = ssl.CERT_NONE
    await to_node.start_tls(self_signed)
    await asyncio.gather(copy(from_client, to_node), copy(from_node, to_client), return_exceptions=True)


def given_scenarios() -> list[Path]:
    return [DEPLOY.parent / directory for directory in os.environ.get("CONCLAVE_SCENARIOS", "").split(":") if directory]


async def play(trial: Trial, scansion: str, nodes: list[str], *more: Path) -> None:
    relays = [await asyncio.start_server(functools.partial(relay, trial.address(node, 5222)), "127.0.0.1", 0) for node in nodes]
    at = ",".join(f"127.0.0.1:{server.sockets[0].getsockname()[1]}" for server in relays)
    scripts = [DEPLOY.parent / f"spec/xep-0045/{name}.scs" for name in SCRIPTS]
    print(await asyncio.to_thread(run, scansion, "--timeout", "30000", "--at", at, *scripts, *more), end="")


def survives_a_kill(trial: Trial, scansion: str) -> None:
    trial.up()
    # No retries: the manual's commands must work right after `up --wait`.
    for node, user in zip(NODES, ["user", "user2", "user3"], strict=True):
        trial.conclave(node, "user", "add", user, "--password-file", "-", stdin="password\n")
        page = HTTPConnection(*trial.address(node, 9222), timeout=SECONDS_MAX)
        page.request("GET", "/")
        assert page.getresponse().status == 200, f"{node} has no status page"
    # The scenarios expect temporary rooms.
    trial.conclave("node1", "settings", "set", "room_defaults", "persistentroom=0")
    asyncio.run(play(trial, scansion, NODES, *given_scenarios()))
    trial.kill("node1")
    asyncio.run(play(trial, scansion, NODES[1:]))
    trial.up()
    trial.conclave("node1", "cluster", "wait")
    print("the scenarios pass on three nodes, and on two after a kill; the third comes back")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        try:
            render(sys.argv[1:], Path(scratch))
        except RuntimeError as error:
            sys.exit(str(error))
