"""What happens during the talk, and what may become of the messages."""

import signal
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field, replace
from functools import partial

from ... import faults
from ...cluster import Cluster, Settings
from ...lab import until
from ...network import NODES
from ...sites import Setup, Site
from .conversation import RECOVERY_SECONDS_MAX, Conversation, seat
from .judge import INCOMING, Route, Target
from .people import Person, local_person

# HAProxy cuts the streams of a frozen node within this time.
LOST_SECONDS_MAX = 5

RECONNECT_SECONDS_MAX = 0.5

# Neither peer announces its limit. Twice this is still short enough for a room.
LOW_STANZA_BYTES_MAX = 24_000

# With the margin that the manual advises.
HOST_LIMIT: Settings = {"limits.host_stanza_bytes_max": LOW_STANZA_BYTES_MAX - 4000}


@dataclass(frozen=True)
class Scene:
    site: Site
    talk: Conversation
    victim: int
    number: int


@dataclass(frozen=True)
class Event:
    happen: Callable[[Scene], Awaitable[None]]
    target: Callable[[Setup], Target]
    # Whether the victim is a node that forwards a stream of the peer. Otherwise it is the gateway.
    hits_forwarder: bool = False
    per_second: float = 16
    peer_stanza_bytes_max: int | None = None
    settings: Settings = field(default_factory=dict)


async def stop_in_a_burst(how: signal.Signals, cluster: Cluster, node: int, talk: Conversation) -> None:
    await talk.burst()
    await cluster.stop(node, how)
    await talk.delivers()
    cluster.start(node)


async def stop(how: signal.Signals, scene: Scene) -> None:
    await stop_in_a_burst(how, scene.site.cluster, scene.victim, scene.talk)


async def freeze(seconds: float, scene: Scene) -> None:
    async with faults.freeze(scene.site, scene.victim):
        await scene.talk.outlast(seconds)

    # The talk goes on while the node comes back, because it might disturb the others.
    await scene.site.cluster.healthy()


async def restart(site: Site, node: int) -> None:
    site.cluster.avoid(node)
    async with faults.drain(site, node):
        pass
    await site.cluster.healthy()


async def restart_all(scene: Scene) -> None:
    for node in NODES:
        await restart(scene.site, node)


async def send_too_much(scene: Scene) -> None:
    """A third user sends the stanza. Behind a host, a room of that user's own reflects it, and may remove the user instead."""
    site, name = scene.site, scene.talk.name
    # The gateway remembers a refused size, so only a shorter stanza reaches the peer again.
    padding = "x" * (2 * LOW_STANZA_BYTES_MAX - 100 * scene.number)
    if site.is_federated:
        sender = await local_person(site.cluster, "bob", name)
        sender.say(scene.talk.people[-1].client.jid, "chat", "long", padding)
    else:
        sender = Person(await site.server.log_in("user3", name))
        room = await site.cluster.create_room(f"long-{name}")
        await seat([sender], room)
        sender.say(room, "groupchat", "long", padding)

    await until("the long message to go back", lambda: "long" in sender.returned or sender.removals, RECOVERY_SECONDS_MAX)
    sender.leave()


def no_loss(_: Setup) -> Target:
    return Target()


def after_a_break(setup: Setup) -> Target:
    """Only Prosody asks for acknowledgements, and only over s2s."""
    return Target() if (setup.server, setup.way) == ("prosody", "s2s") else Target(LOST_SECONDS_MAX)


def no_silent_gap(setup: Setup) -> Target:
    return replace(after_a_break(setup), lossy=INCOMING - {Route.THEIR_ROOM_IN})


def after_a_long_freeze(setup: Setup) -> Target:
    return replace(after_a_break(setup), may_remove=not setup.has_haproxy)


def others_unharmed(_: Setup) -> Target:
    return Target(returned_seconds_max=0, may_double=False)


def after_a_hosts_refusal(_: Setup) -> Target:
    """A host has one stream for both directions. When it ends that stream, it loses or returns its own users' stanzas."""
    return Target(RECONNECT_SECONDS_MAX, returned_seconds_max=RECONNECT_SECONDS_MAX, may_double=False)


FREEZE_FORWARDER = Event(partial(freeze, 75), after_a_long_freeze, hits_forwarder=True)
FREEZE_GATEWAY = Event(partial(freeze, 15), after_a_break)
ROLLING_RESTART = Event(restart_all, no_loss)
LONG_STANZA = Event(send_too_much, others_unharmed, peer_stanza_bytes_max=LOW_STANZA_BYTES_MAX)
LONG_STANZA_CONFIGURED = replace(LONG_STANZA, settings=HOST_LIMIT)
LONG_STANZA_UNCONFIGURED = replace(LONG_STANZA, target=after_a_hosts_refusal)

# These last only a moment. Faster talk has messages under way in it.
STOP_FORWARDER = Event(partial(stop, signal.SIGTERM), no_loss, hits_forwarder=True, per_second=48)
KILL_GATEWAY = Event(partial(stop, signal.SIGKILL), no_silent_gap, per_second=48)
