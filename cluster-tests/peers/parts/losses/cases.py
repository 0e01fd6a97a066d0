"""Which event plays with which setup."""

from collections.abc import Callable, Coroutine
from functools import partial

from ...lab import Lab
from ...servers import SERVERS
from ...sites import SETUPS, Setup
from . import events, ghosts, rounds

Cases = dict[str, Callable[[Lab], Coroutine[None, None, None]]]

# Behind a host, no node forwards a stream, and nobody is in a remote room.
FEDERATED = [Setup(server, "s2s") for server in SERVERS]

HOSTED = [Setup(server, "component") for server in SERVERS]

# Only this setup needs no HAProxy in a freeze.
PROSODY = Setup("prosody", "s2s")

# Without acknowledgements, a stream that HAProxy cuts too early loses messages.
EJABBERD = [setup for setup in SETUPS if setup.server == "ejabberd"]


def proxied(setups: list[Setup]) -> list[Setup]:
    return [Setup(setup.server, setup.way, has_haproxy=True) for setup in setups]


def row(name: str, event: events.Event, setups: list[Setup]) -> Cases:
    return {f"{name}/{setup}": partial(rounds.with_peer, event, setup) for setup in setups}


# The longest come first, so that the others run beside them.
CASES: Cases = {
    **row("freeze-forwarder", events.FREEZE_FORWARDER, [PROSODY, *proxied(FEDERATED)]),
    **row("freeze-gateway", events.FREEZE_GATEWAY, [PROSODY, *proxied(SETUPS)]),
    **{f"crash-peer/{setup}": partial(ghosts.run, setup) for setup in SETUPS},
    **row("rolling-restart", events.ROLLING_RESTART, [*SETUPS, *proxied(EJABBERD)]),
    "kill-gateway/conclave": rounds.with_cluster,
    **row("kill-gateway", events.KILL_GATEWAY, FEDERATED),
    **row("stop-forwarder", events.STOP_FORWARDER, FEDERATED),
    **row("long-stanza", events.LONG_STANZA, FEDERATED),
    **row("long-stanza", events.LONG_STANZA_CONFIGURED, HOSTED),
    **row("long-stanza-unconfigured", events.LONG_STANZA_UNCONFIGURED, HOSTED),
}
