"""An XML stream, and what the tests read from stanzas."""

import asyncio
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from typing import cast
from xml.etree.ElementTree import Element, XMLPullParser, tostring

from .lab import WAIT_SECONDS_MAX


def name(element: Element) -> str:
    return element.tag.rpartition("}")[2]


def body(stanza: Element) -> str:
    return "" if stanza.get("type") == "error" else stanza.findtext("{*}body", "")


def codes(stanza: Element) -> set[str]:
    return {status.get("code", "") for status in stanza.iterfind("{*}x/{*}status")}


def shown(stanza: Element) -> str:
    return tostring(stanza, "unicode")


class Stream(asyncio.Protocol):
    def __init__(self) -> None:
        self.unread: deque[Element] = deque()
        self.on_stanza: Callable[[Element], None] = self.unread.append
        self.changed = asyncio.Event()
        self.closed = asyncio.Event()
        self.stanzas_received = 0

    @property
    def is_closed(self) -> bool:
        return self.closed.is_set()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = cast("asyncio.Transport", transport)

    def connection_lost(self, exc: Exception | None) -> None:
        self.closed.set()
        self.changed.set()

    def data_received(self, data: bytes) -> None:
        self.parser.feed(data)
        for event, element in cast("list[tuple[str, Element]]", self.parser.read_events()):
            self.depth += 1 if event == "start" else -1
            if self.depth == 1 and event == "start":
                self.header = element
                self.unread.append(element)
            elif self.depth == 1:
                self.header.remove(element)
                self.stanzas_received += name(element) in ("message", "presence", "iq")
                self.on_stanza(element)
            elif self.depth == 0:
                self.close()
        self.changed.set()

    async def open(self, attributes: str) -> Element:
        self.parser: XMLPullParser[Element] = XMLPullParser(("start", "end"))
        self.depth = 0
        self.send(f"<stream:stream xmlns:stream='http://etherx.jabber.org/streams' {attributes}>")
        return await self.element("stream")

    def send(self, text: str) -> None:
        if not self.transport.is_closing():
            self.transport.write(text.encode())

    def close(self) -> None:
        self.send("</stream:stream>")
        self.transport.close()

    async def take(self, fits: Callable[[Element], object], seconds: float) -> Element | None:
        """Removes the first unread element that fits, and leaves the others."""
        with suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                while (found := next(filter(fits, self.unread), None)) is None and not self.is_closed:
                    self.changed.clear()
                    await self.changed.wait()
                if found is not None:
                    self.unread.remove(found)
                return found
        return None

    async def expect(self, what: str, fits: Callable[[Element], object]) -> Element:
        found = await self.take(fits, WAIT_SECONDS_MAX)
        assert found is not None, f"{what} did not arrive; the last unread: {[shown(other) for other in self.unread][-5:]}"
        return found

    async def element(self, wanted: str) -> Element:
        return await self.expect(f"<{wanted}/>", lambda element: name(element) == wanted)
