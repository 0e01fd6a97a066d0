"""Bounded waits for conditions, coroutines and processes."""

import asyncio
import subprocess
import threading
import time
from collections.abc import Callable, Coroutine
from typing import Any, TypeVar

T = TypeVar("T")

PATIENCE = 150  # seconds for each condition: Dino can take 130 to notice a lost connection
EXIT_PATIENCE = 10  # seconds between SIGTERM and SIGKILL
POLL_PAUSE = 0.2  # seconds

# The load balancers and slixmpp must keep running while a step blocks, so their loop has its own thread.
_loop = asyncio.new_event_loop()
threading.Thread(target=_loop.run_forever, daemon=True).start()


def until(what: str, condition: Callable[[], T | None], patience: int = PATIENCE) -> T:
    """Returns the first true value of the condition."""
    deadline = time.monotonic() + patience
    while not (value := condition()):
        if time.monotonic() > deadline:
            raise AssertionError(f"timed out after {patience} s, waiting until {what}")
        time.sleep(POLL_PAUSE)
    return value


def in_loop(coroutine: Coroutine[Any, Any, T]) -> T:
    return asyncio.run_coroutine_threadsafe(coroutine, _loop).result(PATIENCE)


def end(process: subprocess.Popen[bytes]) -> None:
    process.terminate()
    try:
        process.wait(EXIT_PATIENCE)
    except subprocess.TimeoutExpired:
        process.kill()
        process.wait()
