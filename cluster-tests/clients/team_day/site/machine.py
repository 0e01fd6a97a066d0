"""A container that boots systemd, so the shipped units and the drop-ins of `setup` run as on a server."""

import os
import signal
import socket
import subprocess
from contextlib import suppress
from pathlib import Path

from peers.lab import call, spawn
from peers.network import ip

from ..waiting import PATIENCE, until
from . import image
from .internet import NETWORKS

COMMAND_PATIENCE = 600  # seconds: a roll of debug builds on a busy host

# systemd-nspawn must see only the unified hierarchy. In a legacy one, all machines would share one group.
BOOT = """
echo $$ > "$0/cgroup.procs"
exec unshare --mount sh -ec 'umount -l /sys/fs/cgroup; mount -t cgroup2 cgroup2 /sys/fs/cgroup; exec "$@"' boot "$@"
"""


class Machine:
    def __init__(self, number: int, cgroup: Path) -> None:
        self.name = f"machine{number}"
        self.public = f"{NETWORKS['public']}.{number}"
        self.private = f"{NETWORKS['private']}.{number}"
        self.namespace = f"/run/netns/{self.name}"
        self.root = image.mount_copy(Path("/run") / self.name)
        self.cgroup = cgroup
        self.boots = 0

        ip(f"netns add {self.name}")
        ip(f"-netns {self.name} link set lo up")
        for switch, network in NETWORKS.items():
            ip(f"link add name {switch}{number} master {switch} type veth peer name {switch} netns {self.name}")
            ip(f"link set {switch}{number} addrgenmode none up")
            ip(f"-netns {self.name} address add {network}.{number}/24 dev {switch}")
            ip(f"-netns {self.name} link set {switch} up")

    def boot(self) -> None:
        self.boots += 1
        cgroup = self.cgroup / f"{self.name}-{self.boots}"
        cgroup.mkdir()

        options = ["--boot", "--register=no", "--keep-unit", "--link-journal=no", "--resolv-conf=off", "--console=read-only"]
        options += [f"--machine={self.name}", f"--directory={self.root}", f"--network-namespace-path={self.namespace}"]
        options += ["systemd.mask=console-getty.service"]
        self.container = spawn(self.name, "sh", "-ec", BOOT, cgroup, "systemd-nspawn", *options)

        self.reconnect()
        until(f"{self.name} has booted", lambda: self.container.poll() is not None or self.listens(22))
        assert self.container.poll() is None, f"{self.name} did not boot; see {self.name}.log"
        self.systemd = int(call("pgrep", "--parent", str(self.container.pid)))

    def attempt(self, script: str) -> subprocess.CompletedProcess[str]:
        """Runs commands as root, up to the first that fails. `commands.log` gets them, and their output."""
        enter = ["nsenter", "--all", f"--target={self.systemd}", "--wdns=/root"]
        done = subprocess.run(
            [*enter, "bash", "-o", "pipefail", "-ec", script],
            env={"PATH": "/usr/sbin:/usr/bin", "HOME": "/root"},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=COMMAND_PATIENCE,
            check=False,
        )

        with Path("commands.log").open("a") as log:
            print(f"{self.name}# {script.strip()}\n{done.stderr}{done.stdout}", file=log)
        return done

    def run(self, script: str) -> str:
        done = self.attempt(script)
        assert done.returncode == 0, f"{self.name}# {script}\n{done.stdout}{done.stderr}"
        return done.stdout

    def listens(self, port: int) -> bool:
        with suppress(ConnectionRefusedError), socket.create_connection((self.public, port), PATIENCE):
            return True
        return False

    def iptables(self, rule: str) -> None:
        call("nsenter", f"--net={self.namespace}", "iptables", *rule.split())

    def admit_only(self, tcp_ports: list[str], interface: str) -> None:
        self.iptables(f"-A INPUT -i {interface} -p tcp --syn -m multiport ! --dports {','.join(tcp_ports)} -j DROP")

    def cut(self, interface: str) -> None:
        """ARP still works. So packets vanish as behind a router, and no sender gets an error."""
        self.iptables(f"-t mangle -A INPUT -i {interface} -j DROP")
        self.iptables(f"-t mangle -A OUTPUT -o {interface} -j DROP")

    def reconnect(self) -> None:
        self.iptables("-t mangle --flush")

    def cut_power(self) -> None:
        for interface in NETWORKS:
            self.cut(interface)

        os.kill(self.systemd, signal.SIGKILL)
        self.container.wait(PATIENCE)
