"""What every case needs: its arguments, processes and waiting. A case runs in the directory of its results."""

import asyncio
import subprocess
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from pathlib import Path
from string import Template

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent.parent
PASSWORD = "password"
SECRET = "the-secret-of-a-test-that-has-no-way-out"

# When the first process of a PID namespace exits, the kernel ends all others. So no server outlives its case.
UNSHARE = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]

# Enough for a start or a failover of debug builds on a busy machine.
WAIT_SECONDS_MAX = 60
POLL_SECONDS = 0.05


@dataclass(frozen=True)
class Lab:
    conclave: Path
    scansion: Path
    rounds: int | None
    scenario_pattern: str
    given_scenarios: list[Path]


def spawn(name: str, *command: str | Path) -> subprocess.Popen[bytes]:
    with Path(f"{name}.log").open("a") as log:
        return subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)


def call(*command: str | Path) -> str:
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"{command} failed: {done.stdout}{done.stderr}"
    return done.stdout


def keep_data_in_memory() -> None:
    """Many clusters on one disk would stall it, and the gateways would move for that."""
    Path("data").mkdir()
    call("mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", "data")


def write(name: str, text: str) -> str:
    """Writes a private file, and returns its absolute path."""
    path = Path(name).absolute()
    path.touch(0o600)
    path.write_text(text)
    return str(path)


def write_settings(name: str, **values: object) -> str:
    return write(name, Template((HERE / "settings" / name).read_text()).substitute(values, dir=Path.cwd(), secret=SECRET))


async def until(what: str, holds: Callable[[], object], seconds: float = WAIT_SECONDS_MAX) -> None:
    assert await holds_within(seconds, holds), f"waited {seconds} s for {what}"


async def holds_within(seconds: float, holds: Callable[[], object]) -> bool:
    """Polls a function, which may be async."""
    deadline = time.monotonic() + seconds
    while not (await result if isinstance(result := holds(), Awaitable) else result):
        if time.monotonic() >= deadline:
            return False
        await asyncio.sleep(POLL_SECONDS)
    return True


async def listening(host: str, port: int) -> bool:
    try:
        (await asyncio.open_connection(host, port))[1].close()
    except OSError:
        return False
    return True
