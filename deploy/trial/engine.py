"""Runs the trial in a Docker engine, with its own project name, image tag and ports, and removes it. The builder's cache stays.

usage: engine.py CONTEXT SCANSION COMPOSE...
"""

import json
import signal
import subprocess
import sys
import tempfile
import uuid
from contextlib import ExitStack
from pathlib import Path

from scenarios import DEPLOY, render, run, survives_a_kill


class Engine:
    def __init__(self, compose: list[str]) -> None:
        self.compose = compose

    def conclave(self, node: str, *arguments: str, stdin: str = "") -> str:
        return run(*self.compose, "exec", "-T", node, "conclave", *arguments, stdin=stdin)

    def address(self, node: str, port: int) -> tuple[str, int]:
        return "127.0.0.1", int(run(*self.compose, "port", node, str(port)).rpartition(":")[2])

    def kill(self, node: str) -> None:
        run(*self.compose, "kill", node)

    def up(self) -> None:
        run(*self.compose, "up", "--wait")


def main(cleanup: ExitStack) -> None:
    context, scansion, *compose = sys.argv[1:]
    name = f"conclave-check-{uuid.uuid4().hex[:8]}"
    directory = Path(cleanup.enter_context(tempfile.TemporaryDirectory()), name)
    directory.mkdir()
    project = render(compose, directory, f"DOMAIN=localhost\nCONCLAVE_IMAGE={name}")
    for service in project["services"].values():
        service.pop("build", None)
        # Compose would fill these from the caller's environment.
        service["environment"] = {key: value for key, value in service["environment"].items() if value is not None}
        service["ports"] = [f"127.0.0.1::{port['target']}" for port in service.get("ports", [])]
    (directory / "compose.yaml").write_text(json.dumps(project))
    compose += ["--project-name", name, "--file", str(directory / "compose.yaml")]

    run("docker", "build", "--file", DEPLOY / "Dockerfile", "--build-arg", "TREE=given", "--tag", name, context)
    cleanup.callback(run, "docker", "image", "rm", name)
    cleanup.callback(run, *compose, "down", "--volumes", "--timeout", "1")
    try:
        survives_a_kill(Engine(compose), scansion)
    except Exception:
        subprocess.run([*compose, "logs", "--tail", "30"], check=False)
        raise


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with ExitStack() as stack:
        main(stack)
