"""Runs the image and the services of compose.yaml without an engine. Publishes no ports.

usage: unshare --net --mount-proc --pid --fork namespaces.py IMAGE_ROOT IMAGE_JSON SCANSION COMPOSE...
"""

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from scenarios import NODES, SECONDS_MAX, render, run, survives_a_kill

HOSTS = {name: f"10.0.0.{number}" for number, name in enumerate(NODES, 1)}


def make_network() -> None:
    assert os.getpid() == 1, __doc__
    # All files are below this mount, which ends with the namespaces.
    run("mount", "-t", "tmpfs", "tmpfs", "/run")
    run("ip", "-batch", "-", stdin="link set lo up\nlink add hub up type bridge\naddress add 10.0.0.254/24 dev hub\n")
    for name, host in HOSTS.items():
        run("ip", "-batch", "-", stdin=f"netns add {name}\nlink add {name} up master hub type veth peer eth0 netns {name}\n")
        run("ip", "-n", name, "-batch", "-", stdin=f"link set lo up\nlink set eth0 up\naddress add {host}/24 dev eth0\n")


def new_directory() -> Path:
    return Path(tempfile.mkdtemp(prefix="trial", dir="/run"))


def wait_for(what: str, holds: Callable[[], bool], *processes: subprocess.Popen[bytes]) -> None:
    deadline = time.monotonic() + SECONDS_MAX
    while not holds():
        assert all(process.poll() is None for process in processes), f"a process has ended before {what}"
        assert time.monotonic() < deadline, f"timeout before {what}"
        time.sleep(0.1)


class Container:
    def __init__(self, image: Path, config: Any, name: str, service: Any, volumes: Path) -> None:
        self.root = root = new_directory()
        run("mount", "-t", "tmpfs", "tmpfs", root)
        run("cp", "-a", *(part for part in image.iterdir() if part.name != "usr"), root)
        root.chmod(0o755)
        (root / "etc/hosts").write_text("127.0.0.1 localhost\n" + "".join(f"{HOSTS[node]} {node}\n" for node in NODES))
        (root / "etc/resolv.conf").write_text("nameserver 127.0.0.11\n")
        run("mount", "--mkdir", "--bind", "--read-only", image / "usr", root / "usr")
        run("mount", "--mkdir", "--bind", "/dev", root / "dev")
        run("mount", "--mkdir", "-t", "proc", "proc", root / "proc")
        for mount in service.get("volumes", []):
            source, target = volumes / mount["source"], root / mount["target"].lstrip("/")
            target.mkdir(exist_ok=True)
            if not source.exists():
                # A new volume takes over the owner and the mode of the directory in the image.
                run("cp", "-a", target, source)
            run("mount", "--bind", "-o", "ro" if mount.get("read_only") else "rw", source, target)
        if service.get("read_only"):
            run("mount", "-o", "remount,ro", root)
        variables = [f"{key}={value}" for key, value in service.get("environment", {}).items() if value is not None]
        user, group = config["User"].split(":")
        self.enter = ["nsenter", f"--net=/run/netns/{name}"] if name in HOSTS else []
        self.enter += ["env", "-i", *config["Env"], *variables]
        self.enter += ["unshare", f"--root={root}", f"--wd={config['WorkingDir'] or '/'}", "-S", user, "-G", group]
        self.conclave = self.enter + config["Entrypoint"]
        self.command = self.conclave + (service.get("command") or config["Cmd"])
        self.healthcheck = self.enter + service.get("healthcheck", {}).get("test", config["Healthcheck"]["Test"])[1:]

    def is_healthy(self) -> bool:
        return subprocess.run(self.healthcheck, capture_output=True, check=False).returncode == 0


class Namespaces:
    def __init__(self, image: Path, config: Any, project: Any) -> None:
        self.volumes = new_directory()
        services = project["services"]
        self.containers = {name: Container(image, config, name, services[name], self.volumes) for name in ["prepare", *NODES]}
        self.running: dict[str, subprocess.Popen[bytes]] = {}

    def conclave(self, node: str, *arguments: str, stdin: str = "") -> str:
        return run(*self.containers[node].conclave, *arguments, stdin=stdin)

    def address(self, node: str, port: int) -> tuple[str, int]:
        return HOSTS[node], port

    def kill(self, node: str) -> None:
        self.running[node].kill()
        self.running.pop(node).wait()

    def prepare(self) -> dict[str, tuple[int, bytes]]:
        """Runs the first step, and returns the files that a node then sees, with the times of their last change."""
        run(*self.containers["prepare"].command)
        root = self.containers["node1"].root
        files = [root / name for name in ["setup/secret", "tls/fullchain.pem", "tls/key.pem"]]
        files = [root / file.readlink().relative_to("/") if file.is_symlink() else file for file in files]
        return {file.name: (file.stat().st_ctime_ns, file.read_bytes()) for file in files}

    def up(self) -> None:
        self.prepare()
        for node in set(NODES) - self.running.keys():
            self.running[node] = subprocess.Popen(self.containers[node].command)
        for node in NODES:
            wait_for(f"{node} is healthy", self.containers[node].is_healthy, *self.running.values())


def check_file(compose: list[str]) -> None:
    services = render(compose, new_directory(), "DOMAIN=example.org")["services"]
    for name, service in services.items():
        assert "ulimits" not in service, f"{name} would not start where the engine's limit is lower"
        assert service["environment"]["CONCLAVE_DOMAIN"] == "example.org", f"{name} ignores .env"
    for client_port, node in enumerate(NODES, 5222):
        assert services[node]["depends_on"]["prepare"]["condition"] == "service_completed_successfully", f"{node} is early"
        ports = {port["target"]: port for port in services[node]["ports"]}
        assert int(ports[5222]["published"]) == client_port, f"the client port of {node} has moved"
        assert ports[9222].get("host_ip") == ports[5347].get("host_ip") == "127.0.0.1", f"{node} has a public port without TLS"
    try:
        render(compose, new_directory(), "")
    except RuntimeError:
        return
    raise AssertionError("compose.yaml has a domain of its own, besides that of .env")


def check_demo_and_dev(container: Container) -> None:
    print(run(*container.conclave, "demo").splitlines()[-1])
    dev = subprocess.Popen([*container.conclave, "dev", "--nodes", "1"], stdout=sys.stderr)
    wait_for("`dev` is ready", (container.root / "tmp/conclave-dev/nodes.json").exists, dev)
    dev.terminate()
    dev.wait(SECONDS_MAX)


def main() -> None:
    root, inspected, scansion, *compose = sys.argv[1:]
    image, config = Path(root), json.loads(Path(inspected).read_text())["Docker"]["config"]
    os.umask(0o022)
    make_network()
    check_file(compose)
    check_demo_and_dev(Container(image, config, "alone", {}, new_directory()))

    trial = Namespaces(image, config, render(compose, new_directory()))
    made = trial.prepare()
    assert trial.prepare() == made, "the second run of the first step has changed a file"
    said = trial.conclave("node1", "serve", "--check", "--s2s", "0.0.0.0:5269")
    assert re.search(r"[1-9]\d+ root certificates", said), f"a node finds no root certificates:\n{said}"

    for tls, setting in [("tls", ""), ("own", "TLS_DIR=./own")]:
        directory = new_directory()
        shutil.copytree(trial.volumes / "setup", directory / tls)
        (directory / tls / "secret").rename(directory / "cluster-secret")
        run("chown", "-R", config["User"], directory)
        found = Namespaces(image, config, render(compose, directory, f"DOMAIN=localhost\n{setting}")).prepare()
        assert [data for _, data in found.values()] == [data for _, data in made.values()], f"./{tls} or the secret is ignored"
    print("the first step keeps its files and the operator's; a node finds root certificates")

    survives_a_kill(trial, scansion)


if __name__ == "__main__":
    main()
