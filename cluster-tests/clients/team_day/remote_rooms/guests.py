"""The real clients on the peers' network."""

import re
from contextlib import ExitStack
from pathlib import Path

from balancer import Balancer
from peers.cluster import Cluster
from peers.lab import PASSWORD, call, write

from ..client import DOMAIN, Client, Device
from ..team import C
from ..waiting import in_loop
from .places import WEBSOCKET_PORT, Place

BOOKMARK = """<pubsub xmlns='http://jabber.org/protocol/pubsub'><publish node='urn:xmpp:bookmarks:1'><item id='{room}'>
<conference xmlns='urn:xmpp:bookmarks:1' autojoin='true'><nick>{nick}</nick></conference></item></publish></pubsub>"""

# Dino prints a namespace in braces before the name.
JOIN = re.compile(r"""<x xmlns=["']http://jabber.org/protocol/muc["']|<{http://jabber.org/protocol/muc}:x""")
END_OF_MESSAGE = re.compile(r"</\S*message>")


def prepare_machine() -> None:
    """Dino has no setting for the server's address, and the desktop clients trust only the system's CAs."""
    call("mount", "--bind", write("hosts", f"127.0.0.1 localhost {DOMAIN}\n"), "/etc/hosts")
    call("mount", "--bind", "ca.pem", "/etc/ssl/certs/ca-certificates.crt")


def guest(kind: type[C], place: Place, node: int, cleanup: ExitStack) -> C:
    """A client that will log in at this node, and join the room by its bookmark."""
    user = kind.__name__.lower()
    in_loop(add_account(place.cluster, user, node, place.room))

    balancer = Balancer((place.cluster.address(node), WEBSOCKET_PORT if kind.uses_websocket else 5222), kind.fixed_port)
    in_loop(balancer.__aenter__())
    cleanup.callback(lambda: in_loop(balancer.__aexit__()))

    home = Path.home() / user
    home.mkdir(mode=0o700)
    client = kind(Device(user, PASSWORD, balancer.port, home, Path(f"{user}.log").absolute(), cleanup))
    client.uses_omemo = False
    return client


async def add_account(cluster: Cluster, user: str, node: int, room: str) -> None:
    session = await cluster.new_user(user, node)
    await session.result("set", None, BOOKMARK.format(room=room, nick=user))
    session.close()


def xml_of(client: Client) -> str:
    """Profanity has a log for each start."""
    return "".join(log.read_text(errors="replace") for log in sorted(Path().glob(f"{client}*.log")))


def joins(client: Client) -> int:
    return len(JOIN.findall(xml_of(client)))


def late_lines(client: Client, lines: list[str]) -> list[str]:
    """Those that came with a delay, and not as the result of the client's own query."""
    messages = END_OF_MESSAGE.split(xml_of(client))
    # Each part begins with whatever was logged before its message.
    messages = [re.split(r"<\S*message ", message)[-1] for message in messages]
    late = "".join(message for message in messages if "urn:xmpp:delay" in message)
    return [line for line in lines if re.search(rf">\s*{line}\s*<", late)]
