"""People who use slixmpp, each at a node of `conclave dev`."""

import asyncio
import json
from collections import defaultdict
from pathlib import Path

import slixmpp
from slixmpp.exceptions import XMPPError

PATIENCE = 10  # seconds for each thing that a client must see

PLUGINS = ["xep_0004", "xep_0030", "xep_0045", "xep_0249", "xep_0313", "xep_0359", "xep_0424", "xep_0425"]

# What slixmpp tells its program.
EVENTS = [
    "groupchat_config_status",
    "groupchat_direct_invite",
    "groupchat_invite",
    "groupchat_message",
    "groupchat_message_error",
    "groupchat_presence",
    "groupchat_subject",
    "message_retract",
    "message_xform",
    "moderated_message",
]


def node_of(directory, node):
    """What `nodes.json` says of the node."""
    return json.loads((Path(directory) / "nodes.json").read_text())[node - 1]


def address(directory, node):
    """Where the node listens for clients: host and port."""
    host, port = node_of(directory, node)["c2s"].rsplit(":", 1)
    return host, int(port)


def step(text):
    print(f"  {text}", flush=True)


def expect(seen, wanted):
    if seen != wanted:
        raise AssertionError(f"expected {wanted!r}, but saw {seen!r}")


async def refused(request, condition):
    """The service must refuse the request with this condition."""
    try:
        await request
    except XMPPError as refusal:
        expect(refusal.condition, condition)
    else:
        raise AssertionError(f"expected the error {condition}, but the request worked")


class Person(slixmpp.ClientXMPP):
    def __init__(self, nick, account):
        super().__init__(f"{account}@localhost", "password")
        self.nick = nick
        self.events = defaultdict(asyncio.Queue)
        for plugin in PLUGINS:
            self.register_plugin(plugin)
        for event in EVENTS:
            self.add_event_handler(event, self.events[event].put_nowait)

    async def log_in(self, directory, node):
        self.ca_certs = Path(directory) / "ca.pem"
        self.connect(*address(directory, node))
        await self.wait_until("session_start", PATIENCE)
        self.send_presence()

    async def enter(self, room):
        """Returns the own presence, the subject, the others in the room, and the history."""
        return await self.plugin["xep_0045"].join_muc_wait(room, self.nick, timeout=PATIENCE)

    def say(self, room, text):
        self.send_message(room, text, mtype="groupchat")

    async def sees(self, event, wanted=lambda stanza: True):
        """Waits for the next event of this name that is wanted, and passes over others of the name."""
        passed = []
        while True:
            try:
                stanza = await asyncio.wait_for(self.events[event].get(), PATIENCE)
            except asyncio.TimeoutError:
                raise AssertionError(f"{self.nick} waited in vain for {event}; before came {passed}") from None
            if wanted(stanza):
                return stanza
            passed.append(str(stanza))

    async def hears(self, nick, text):
        """The next message must be this one."""
        message = await self.sees("groupchat_message")
        expect((message["from"].resource, message["body"]), (nick, text))
        return message

    async def sees_out(self, nick, code):
        """Waits until the room says that somebody is out, for the reason that has this code."""
        def wanted(presence):
            return presence["type"] == "unavailable" and presence["from"].resource == nick and code in presence["muc"]["status_codes"]
        return await self.sees("groupchat_presence", wanted)
