"""A second component of the host, which speaks for thousands of occupants."""

import asyncio
from hashlib import sha1
from xml.etree.ElementTree import Element

from .judge import Record
from .lab import SECRET, until
from .network import PEER
from .servers import CROWD
from .stream import Stream, codes, name, shown
from .talk import note
from .xmpp import JOIN

# Enough to keep the host busy, without filling its queues.
JOINING_MAX = 300


async def attach(stream: Stream, host: str = PEER) -> None:
    await asyncio.get_running_loop().create_connection(lambda: stream, host, 5347)
    header = await stream.open(f"xmlns='jabber:component:accept' to='{CROWD}'")
    stream.send(f"<handshake>{sha1((header.attrib['id'] + SECRET).encode()).hexdigest()}</handshake>")
    await stream.element("handshake")


class Crowd(Stream):
    def __init__(self) -> None:
        super().__init__()
        # Both by address and room.
        self.seats: dict[tuple[str, str], Record] = {}
        self.joining: set[tuple[str, str]] = set()
        self.errors: list[str] = []

    async def connect(self, host: str = PEER) -> None:
        await attach(self, host)
        self.on_stanza = self.receive

    def receive(self, stanza: Element) -> None:
        # Conclave pings a component that connects to it. It needs no answer.
        if stanza.find("{urn:xmpp:ping}ping") is not None:
            return

        seat = stanza.attrib["to"], stanza.attrib["from"].partition("/")[0]
        if stanza.get("type") == "error" or seat not in self.seats:
            self.errors.append(shown(stanza))
            self.joining.discard(seat)
            return
        if name(stanza) == "presence" and "110" in codes(stanza):
            self.joining.discard(seat)
        note(self.seats[seat], stanza)

    async def fill(self, seats: list[tuple[int, str]]) -> None:
        for person, room in seats:
            address = f"person{person}@{CROWD}/desk"
            await until("joins", lambda: len(self.joining) < JOINING_MAX)
            self.seats[address, room] = Record()
            self.joining.add((address, room))
            self.send(f"<presence from='{address}' to='{room}/{person}'>{JOIN}</presence>")
        await until("the last joins", lambda: not self.joining)
        assert not self.errors, f"{len(self.errors)} errors, such as {self.errors[0]}"
