"""The cluster behind HAProxy, with the configuration of deploy/proxy. Only its addresses and its process settings differ."""

import os
import re
import socket
import subprocess
from contextlib import ExitStack
from pathlib import Path

from .client import Client
from .cluster import DOOMED_NODE, SURVIVORS, Cluster
from .waiting import end, until

SHIPPED = Path(__file__).parents[3] / "deploy/proxy/haproxy.cfg"

# The sections of that file, which are also keys of nodes.json.
PORTS = {"c2s": 5222, "websocket": 5281}


class ProxiedCluster(Cluster):
    def __init__(self, program: Path, directory: Path, results: Path, cleanup: ExitStack) -> None:
        super().__init__(program, directory, cleanup)
        self.admin_socket = directory / "haproxy.sock"
        file = results / "haproxy.cfg"
        file.write_text(self.configuration())

        log = cleanup.enter_context((results / "haproxy.log").open("wb"))
        cleanup.callback(end, subprocess.Popen(["haproxy", "-db", "-f", file], stdout=log, stderr=log))
        until("HAProxy listens", self.admin_socket.exists)

    def configuration(self) -> str:
        """The survivors begin without weight, so that all clients get the doomed node."""
        process = f"global\n log stdout local0\n maxconn 100\n stats socket {self.admin_socket} level admin\n"
        for_clients = SHIPPED.read_text().partition("\n# Remotes:")[0]
        text = re.sub(r"(?m)^global\n(.+\n)+", process, for_clients)
        text = re.sub(r"(?m)^listen c2s_tls\n(.+\n)+|^ *bind \[::\].*\n", "", text).replace("0.0.0.0", "127.0.0.1")

        source = os.environ["CONCLAVE_PROXY_PROTOCOL_FROM"]
        for number, node in self.nodes.items():
            options = f"port {port_of(node['http'])} source {source} weight {int(number == DOOMED_NODE)}"
            for section, port in PORTS.items():
                text = text.replace(f"node{number}.example.org:{port} port 9222", f"127.0.0.1:{port_of(node[section])} {options}")

        assert "example.org" not in text, f"{SHIPPED} has servers that this script does not know"
        return text

    def entrance(self, node: int, kind: type[Client]) -> int:
        if node != DOOMED_NODE:
            return super().entrance(node, kind)
        return PORTS["websocket" if kind.uses_websocket else "c2s"]

    def lead_to_survivors(self) -> None:
        commands = [f"set weight {section}/node{node} 1" for section in PORTS for node in SURVIVORS]
        with socket.socket(socket.AF_UNIX) as admin:
            admin.connect(str(self.admin_socket))
            admin.sendall(";".join(commands).encode() + b"\n")
            refusal = admin.makefile().read().strip()
        assert not refusal, f"HAProxy says: {refusal}"


def port_of(address: str) -> str:
    return address.rpartition(":")[2].partition("/")[0]
