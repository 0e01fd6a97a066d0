"""Three nodes, each in its network namespace."""

import asyncio
import json
import signal
import subprocess
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path
from typing import Any

from .lab import PASSWORD, SECRET, WAIT_SECONDS_MAX, call, spawn, until, write
from .network import NODES, STARTTLS, address, on_machine
from .xmpp import Client

Settings = dict[str, object]

# The domain of a cluster that has accounts.
DOMAIN = "conclave.example"
OPEN_ROOMS: Settings = {"site_only_rooms": False}
OWN_ACCOUNTS: Settings = {"domain": DOMAIN, "certificate": "conclave.pem", "key": "conclave.key"}

HTTP_PORT = 9222

# Such a cluster starts sooner.
FEW_SHARDS: Settings = {"shards": 3}

# Few accounts send fast here.
LIMITS: Settings = {
    "limits.session_stanzas_per_second": 0,
    "limits.room_messages_per_second": 0,
    "limits.rooms_per_account_max": 0,
    "limits.sessions_per_account_max": 1000,
}


class Cluster:
    def __init__(self, program: Path, settings: Settings, machines_before: int = 0) -> None:
        self.program = program
        self.machines_before = machines_before
        self.domain = str(settings["domain"])
        self.service = str(settings.get("service_domain", f"conference.{self.domain}"))
        self.processes: dict[int, subprocess.Popen[bytes]] = {}
        # The node that takes the test's own requests. A fault must spare it.
        self.bystander = NODES[0]
        shared = LIMITS | OPEN_ROOMS | {"initial_nodes": len(NODES), "http": [f"0.0.0.0:{HTTP_PORT}"]} | settings
        write("secret", SECRET)
        for node in NODES:
            own = shared | {"dir": f"data/{self.name(node)}"}
            write(f"{self.name(node)}.toml", "".join(f"{key} = {json.dumps(value)}\n" for key, value in own.items()))

    def machine(self, node: int) -> int:
        return self.machines_before + node

    def name(self, node: int) -> str:
        return f"node{self.machine(node)}"

    def address(self, node: int) -> str:
        return address(self.machine(node))

    async def form(self) -> None:
        """By invitations, because seeds would number the nodes in any order."""
        first, *others = NODES
        self.start(first)
        await until("the first node", self.status)
        for node in others:
            token = await self.command("cluster", "invite", f"{self.address(node)}:7400")
            await self.command("cluster", "join", token.strip(), at=node)
            self.start(node)
        await self.healthy()

    def start(self, node: int) -> None:
        serve = ["serve", "--config", f"{self.name(node)}.toml", "--peer-listen", f"{self.address(node)}:7400"]
        self.processes[node] = spawn(self.name(node), *on_machine(self.machine(node)), self.program, *serve)

    def avoid(self, *nodes: int) -> None:
        self.bystander = min(set(NODES) - set(nodes))

    async def stop(self, node: int, how: signal.Signals = signal.SIGKILL) -> None:
        if node == self.bystander:
            self.avoid(node)
        self.processes[node].send_signal(how)
        await asyncio.to_thread(self.processes[node].wait, WAIT_SECONDS_MAX)

    async def drain(self, node: int) -> None:
        await self.command("cluster", "drain", "--self", "--when-safe", "--wait", at=node)

    async def command(self, *words: str, at: int | None = None) -> str:
        limit = ["timeout", str(2 * WAIT_SECONDS_MAX)]
        return await asyncio.to_thread(call, *limit, self.program, *words, "--dir", f"data/{self.name(at or self.bystander)}")

    async def ask(self, request: str, **fields: object) -> dict[str, Any]:
        """Uses the admin socket, which is cheaper than a command. The answer is empty if the node does not run."""
        try:
            reader, writer = await asyncio.open_unix_connection(f"data/{self.name(self.bystander)}/admin.sock")
            with closing(writer):
                writer.write(json.dumps({"ask": request, **fields}).encode() + b"\n")
                return dict(json.loads(await asyncio.wait_for(reader.readline(), WAIT_SECONDS_MAX) or "{}"))
        except OSError:
            return {}

    async def status(self) -> dict[str, Any]:
        answer = await self.ask("cluster_status")
        return answer if "health" in answer else {}

    async def healthy(self) -> None:
        await self.command("cluster", "wait", "--timeout", str(WAIT_SECONDS_MAX))

    async def gateway(self, other_than: int | None = None) -> int:
        found: list[Any] = []

        async def is_known() -> bool:
            found.append((await self.status()).get("gateway"))
            return found[-1] not in (None, other_than)

        await until("a gateway", is_known)
        return int(found[-1])

    async def say(self, room: str, text: str) -> bool:
        """Speaks in a room without the gateway. Returns whether the message is surely committed."""
        return (await self.ask("room_say", room=room, body=text)).get("answer") not in (None, "refused")

    async def is_empty(self, room: str) -> bool:
        shown = (await self.ask("room_show", room=room)).get("exists")
        return not shown or shown["occupants"] == 0

    async def create_room(self, name: str) -> str:
        await self.command("room", "create", name)
        return f"{name}@{self.service}"

    async def new_user(self, name: str, node: int) -> Client:
        await self.add_account(name, node)
        return await self.log_in(name, "desk", node)

    async def add_account(self, name: str, node: int | None = None) -> None:
        await self.command("user", "add", name, "--password-file", write("password", PASSWORD), at=node)

    async def log_in(self, name: str, resource: str, node: int) -> Client:
        return await Client.log_in(self.address(node), f"{name}@{self.domain}/{resource}", has_tls=True)

    def incoming_streams(self, node: int) -> int:
        """How many connections of other servers the node has accepted."""
        sockets = call(*on_machine(self.machine(node)), "ss", "-Htn", "state", "established", f"sport = {STARTTLS[1]}")
        return len(sockets.splitlines())

    def counter(self, metric: str, node: int) -> int:
        with closing(HTTPConnection(self.address(node), HTTP_PORT, timeout=WAIT_SECONDS_MAX)) as connection:
            connection.request("GET", "/metrics")
            lines = connection.getresponse().read().decode().splitlines()
        (value,) = [line.split()[1] for line in lines if line.startswith(f"{metric} ")]
        return int(value)

    def log(self, node: int) -> str:
        return Path(f"{self.name(node)}.log").read_text()
