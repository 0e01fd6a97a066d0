"""The three nodes of `conclave dev`, and a load balancer for each user."""

import json
import os
import signal
import subprocess
from contextlib import ExitStack
from pathlib import Path
from urllib.parse import urlsplit

from balancer import Balancer

from .client import Client
from .waiting import PATIENCE, in_loop, until

DOOMED_NODE = 2
SURVIVORS = 1, 3


class Cluster:
    def __init__(self, program: Path, directory: Path, cleanup: ExitStack) -> None:
        self.program, self.directory, self.cleanup = program, directory, cleanup
        self.nodes = {node["node"]: node for node in json.loads((directory / "nodes.json").read_text())}
        self.doomed: list[tuple[Balancer, type[Client]]] = []

    def address(self, node: int, kind: type[Client]) -> tuple[str | None, int | None]:
        url = urlsplit(self.nodes[node]["websocket"] if kind.uses_websocket else "//" + self.nodes[node]["c2s"])
        return url.hostname, url.port

    def entrance(self, node: int, kind: type[Client]) -> int:
        """Starts a load balancer that leads to the node while that lives. Returns its port."""
        balancer = Balancer(self.address(node, kind), kind.fixed_port)
        in_loop(balancer.__aenter__())
        self.cleanup.callback(lambda: in_loop(balancer.__aexit__()))
        if node == DOOMED_NODE:
            self.doomed.append((balancer, kind))
        return int(balancer.port)

    def lead_to_survivors(self) -> None:
        """Lets new connections reach the other nodes."""
        for number, (balancer, kind) in enumerate(self.doomed):
            balancer.target = self.address(SURVIVORS[number % len(SURVIVORS)], kind)

    def kill_node(self) -> None:
        self.lead_to_survivors()
        os.kill(self.nodes[DOOMED_NODE]["pid"], signal.SIGKILL)

    def cut_power(self) -> None:
        """Has the script `outages` cut the node's links, and kills it. Its clients get no packet from our balancers either."""
        ports = [
            writer.get_extra_info("peername")[1]
            for balancer, _ in self.doomed
            for writer in list(balancer.writers)
            if not writer.is_closing()
        ]
        (self.directory.parent / ".cut").write_text(" ".join(map(str, [self.nodes[DOOMED_NODE]["pid"], *ports])) + "\n")
        until("the node's links are cut", (self.directory.parent / "is-cut").exists)
        self.kill_node()

    def drain_node(self) -> None:
        self.lead_to_survivors()
        self.run("cluster", "drain", str(DOOMED_NODE), "--when-safe", "--wait")

    def run(self, *words: str) -> str:
        command = [str(self.program), *words, "--dir", str(self.directory / f"node{SURVIVORS[0]}")]
        return subprocess.check_output(command, text=True, timeout=PATIENCE)

    def set(self, key: str, value: str) -> None:
        command = [str(self.program), "settings", "--dir", str(self.directory / f"node{DOOMED_NODE}"), "set", key, value]
        subprocess.check_output(command, timeout=PATIENCE)

    def user_command(self, verb: str, user: str, password: str) -> subprocess.CompletedProcess[str]:
        command = [str(self.program), "user", "--dir", str(self.directory / f"node{SURVIVORS[0]}"), verb, user]
        environment = os.environ | {"CONCLAVE_PASSWORD": password}
        return subprocess.run(command, env=environment, capture_output=True, text=True, check=False, timeout=PATIENCE)

    def add_user(self, user: str, password: str) -> None:
        result = self.user_command("add", user, password)
        assert result.returncode == 0, f"could not add the account {user}: {result.stderr}"

    def accepts(self, user: str, password: str) -> bool:
        return self.user_command("check", user, password).returncode == 0
