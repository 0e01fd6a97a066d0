"""What happens to the gateway. Each fault lasts while its context is open."""

import asyncio
import signal
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from dataclasses import dataclass

from . import network
from .lab import WAIT_SECONDS_MAX
from .sites import Site

# A takeover of few sessions lasts only some milliseconds.
WATCH_SECONDS = 0.002


@asynccontextmanager
async def kill(site: Site, node: int) -> AsyncIterator[None]:
    await site.cluster.stop(node)
    yield
    site.cluster.start(node)


@asynccontextmanager
async def drain(site: Site, node: int) -> AsyncIterator[None]:
    await site.cluster.drain(node)
    await site.cluster.stop(node, signal.SIGTERM)
    yield
    site.cluster.start(node)


@asynccontextmanager
async def freeze(site: Site, node: int) -> AsyncIterator[None]:
    site.cluster.processes[node].send_signal(signal.SIGSTOP)
    yield
    site.cluster.processes[node].send_signal(signal.SIGCONT)


@asynccontextmanager
async def cut(_: Site, node: int) -> AsyncIterator[None]:
    network.plug(node, False)
    yield
    network.plug(node, True)


@asynccontextmanager
async def separate(site: Site, node: int) -> AsyncIterator[None]:
    network.separate(node, True)
    await site.cluster.gateway(other_than=node)
    yield
    network.separate(node, False)


@asynccontextmanager
async def double_kill(site: Site, node: int) -> AsyncIterator[None]:
    """Kills the successor as soon as it logs its takeover. The first victim restarts at once, to keep a majority."""
    cluster = site.cluster

    def takeovers() -> set[tuple[int, int]]:
        return {(other, cluster.log(other).count("this node is now the gateway")) for other in network.NODES}

    before = takeovers()
    await cluster.stop(node)
    cluster.start(node)
    async with asyncio.timeout(WAIT_SECONDS_MAX):
        while not (new := takeovers() - before):
            await asyncio.sleep(WATCH_SECONDS)
    async with kill(site, new.pop()[0]):
        yield


@asynccontextmanager
async def restart_peer(site: Site, _: int) -> AsyncIterator[None]:
    await site.server.kill()
    await site.server.start()
    yield


@dataclass(frozen=True)
class Fault:
    hold: Callable[[Site, int], AbstractAsyncContextManager[None]]
    may_leave: bool = False
    # Whether it lasts until the peer's users can speak again, and not only until they hear again.
    awaits_speech: bool = False
    # For faults whose rounds wait for long timeouts.
    rounds_max: int | None = None


FAULTS = {
    "kill": Fault(kill, awaits_speech=True),
    "drain": Fault(drain, awaits_speech=True),
    "freeze": Fault(freeze),
    "cut": Fault(cut),
    "separate": Fault(separate, rounds_max=3),
    "vanish": Fault(cut, may_leave=True, awaits_speech=True, rounds_max=1),
    "double-kill": Fault(double_kill, may_leave=True, rounds_max=5),
    "restart-peer": Fault(restart_peer, may_leave=True, rounds_max=2),
}
