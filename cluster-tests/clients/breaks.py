"""Breaks the connection of one client three times while it talks in a room. `resume` runs this; `README.md` tells the steps.

breaks.py PROGRAM DIR CLIENT TRACE ADAPTER...       DIR is that of `conclave dev`, and loses a node
"""

import asyncio
import json
import os
import signal
import subprocess
import sys
import time
from contextlib import asynccontextmanager
from pathlib import Path
from typing import NamedTuple
from urllib.parse import urlsplit

from slixmpp import JID

from balancer import TO_CLIENT, TO_NODE, Balancer
from people import Person, address, expect, node_of, step

PATIENCE = 40  # seconds: Chromium has to start, and libraries pause before they connect again
TALK_PAUSE = 0.1  # seconds between two messages of the talker
BATCH = 3  # messages of each side in each phase of a break

TALKER_NODE, DOOMED_NODE = 3, 2
WEBSOCKET = {"converse", "strophe", "stanza"}
# After a resumption, Converse throws its state away at the next break (`onWillReconnect`).
RESUMES_ONCE = {"converse"}
# aioxmpp sends lost stanzas again in reverse order (`StanzaStream._resume_sm`), so it gets only one to lose.
LOSES_ONE = {"aioxmpp"}


class Break(NamedTuple):
    name: str
    before: int
    after: int
    kills: bool = False


BREAKS = [
    Break("connection cut, same node", 1, 1),
    Break("connection cut, another node", 1, DOOMED_NODE),
    Break("node killed", DOOMED_NODE, 1, kills=True),
]


class Client:
    """The client under test, driven through its adapter."""

    def __init__(self, process):
        self.process = process
        self.asked = 0
        self.told = {"bound": [], "resumed": [], "said": [], "heard": []}

    async def listen(self):
        async for line in self.process.stdout:
            word, _, rest = line.decode().strip().partition(" ")
            self.told[word].append(rest)

    def say(self):
        self.asked += 1
        self.process.stdin.write(f"Client {self.asked}\n".encode())
        return f"Client {self.asked}"


class Talker(Person):
    """Talks all the time at a node that survives, and notes what the room says."""

    def __init__(self):
        super().__init__("Talker", "user2")
        self.said = 0
        self.heard = []
        self.presences = []
        self.add_event_handler("groupchat_message", lambda message: self.heard.append(message["body"]))
        self.add_event_handler("groupchat_presence", self.note)

    def note(self, presence):
        if presence["from"].resource == "Client":
            self.presences.append(presence["type"])

    def say_next(self, room):
        self.said += 1
        self.say(room, f"Talker {self.said}")
        return f"Talker {self.said}"

    async def talk(self, room):
        while True:
            self.say_next(room)
            await asyncio.sleep(TALK_PAUSE)


class Play:
    """One session of the client, in a room of its own."""

    def __init__(self, room, balancer, client, talker):
        self.room, self.balancer, self.client, self.talker = room, balancer, client, talker

    async def until(self, what, condition):
        end = time.monotonic() + PATIENCE
        while True:
            self.judge()
            if condition():
                return
            if time.monotonic() > end:
                raise AssertionError(f"waited in vain until {what}")
            await asyncio.sleep(0.02)

    def judge(self):
        """What must hold at every moment."""
        heard = self.client.told["heard"]
        assert self.client.process.returncode is None, "the adapter has ended"
        assert len(self.client.told["bound"]) <= 1, "the client has bound a new session instead of resuming"
        assert "unavailable" not in self.talker.presences, "the talker saw the client leave"
        for listener, texts in ("talker", self.talker.heard), ("client", heard):
            for speaker in "Talker", "Client":
                for number, text in enumerate((text for text in texts if text.startswith(speaker)), 1):
                    assert text == f"{speaker} {number}", f"the {listener} heard '{text}' in the place of '{speaker} {number}'"
        assert all(ours == theirs for ours, theirs in zip(heard, self.talker.heard)), "client and talker heard different orders"

    def both_say(self, count=BATCH):
        return [text for _ in range(count) for text in (self.client.say(), self.talker.say_next(self.room))]

    async def exchange(self):
        texts = set(self.both_say())
        await self.until("both have heard each other", lambda: texts <= set(self.talker.heard) & set(self.client.told["heard"]))

    async def survive(self, fault):
        balancer, told = self.balancer, self.client.told
        resumptions = len(told["resumed"])

        # The room has these messages of the client, which gets no acknowledgement. They must not come twice.
        balancer.lose(TO_CLIENT)
        texts = set(self.both_say())
        await self.until("the talker has heard the unacknowledged messages", lambda: texts <= set(self.talker.heard))

        # The node never gets these messages of the client, which must send them again.
        balancer.lose(TO_NODE)
        self.both_say(1 if CLIENT in LOSES_ONE else BATCH)
        await self.until("the client has sent into the void", lambda: len(told["said"]) == self.client.asked and balancer.lost[TO_NODE])

        if fault.kills:
            os.kill(node_of(DIR, fault.before)["pid"], signal.SIGKILL)
        balancer.target = entrance(fault.after)
        balancer.cut()
        start = time.monotonic()
        await self.until("the client has resumed", lambda: len(told["resumed"]) > resumptions)
        took = time.monotonic() - start
        await self.exchange()
        expect(len(told["resumed"]), resumptions + 1)
        how = " ".join(["resumed", *told["resumed"][-1].split()])
        step(f"{fault.name}: {how} after {took:.1f} s; {len(told['heard'])} messages so far, each once and in order")


def entrance(node):
    if CLIENT not in WEBSOCKET:
        return address(DIR, node)
    url = urlsplit(node_of(DIR, node)["websocket"])
    return url.hostname, url.port


def rooms(*arguments):
    command = [PROGRAM, "room", "--dir", Path(DIR) / f"node{TALKER_NODE}", *arguments]
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, timeout=PATIENCE).stdout


def make_room():
    """The room's home is the node that is killed, so the client loses both at once."""
    for number in range(200):
        shown = json.loads(rooms("show", "--json", f"hall{number}"))
        if shown["home"] == DOOMED_NODE and not shown["exists"]:
            rooms("create", shown["room"])
            return JID(shown["room"])
    raise AssertionError(f"node {DOOMED_NODE} is the home of none of 200 rooms")


@asynccontextmanager
async def running(coroutine):
    task = asyncio.create_task(coroutine)
    try:
        yield
    finally:
        if task.done():
            task.result()
        task.cancel()


@asynccontextmanager
async def start_client(room, port, trace):
    authority = str(Path(DIR) / "ca.pem")
    settings = {"JID": "user@localhost", "PASSWORD": "password", "ROOM": str(room), "NICK": "Client", "PORT": str(port)}
    environment = os.environ | settings | {"SSL_CERT_FILE": authority, "NODE_EXTRA_CA_CERTS": authority}
    process = await asyncio.create_subprocess_exec(*ADAPTER, env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=trace)
    client = Client(process)
    try:
        async with running(client.listen()):
            yield client
    finally:
        process.stdin.close()
        try:
            await asyncio.wait_for(process.wait(), PATIENCE)
        except asyncio.TimeoutError:
            process.kill()


async def play(faults, talker, trace):
    room = make_room()
    await talker.log_in(DIR, TALKER_NODE)
    try:
        await talker.enter(room)
        async with Balancer(entrance(faults[0].before)) as balancer, start_client(room, balancer.port, trace) as client:
            session = Play(room, balancer, client, talker)
            await session.until("the client has entered", lambda: talker.presences)
            async with running(talker.talk(room)):
                await session.exchange()
                for fault in faults:
                    await session.survive(fault)
            await session.exchange()
    finally:
        await talker.disconnect()


async def main():
    sessions = [[fault] for fault in BREAKS] if CLIENT in RESUMES_ONCE else [BREAKS]
    # All talkers live to the end, because slixmpp complains if one is collected while the loop runs.
    talkers = [Talker() for _ in sessions]
    with open(TRACE, "w") as trace:
        for faults, talker in zip(sessions, talkers):
            await play(faults, talker, trace)


PROGRAM, DIR, CLIENT, TRACE, *ADAPTER = sys.argv[1:]
try:
    asyncio.run(main())
except AssertionError as failure:
    sys.exit(f"  FAILED: {failure}")
