"""The talk before, during and after the kill, and its judge."""

import re
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from peers.talk import ticks

from ..client import Client
from ..converse import Converse
from ..team import await_room
from ..waiting import in_loop, until
from .guests import joins, late_lines
from .places import Place

# How many numbered lines precede the kill, follow it at once, and follow the repair. Converse draws only so many.
BEFORE, DURING, AFTER = 5, 30, 5


class Talk:
    def __init__(self, place: Place) -> None:
        self.place = place
        self.clients: list[Client] = []
        self.numbered: list[str] = []
        self.speakers: dict[str, Client] = {}  # by line

    def play(self, clients: list[Client], gateway: int) -> None:
        self.clients = clients
        for client in self.clients:
            client.say(self.place.room, self.line_of(client, "before"))
        self.await_lines(list(self.speakers))

        with ThreadPoolExecutor() as pool:
            counting = pool.submit(in_loop, self.count(BEFORE + DURING))
            until("the count has begun", lambda: len(self.numbered) >= BEFORE)
            in_loop(self.place.cluster.stop(gateway))
            self.all_say("during")
            counting.result()
        self.await_lines(self.numbered[-1:])

        in_loop(self.count(AFTER))
        self.await_lines([self.numbered[-1], *self.all_say("after")])

    async def count(self, lines: int) -> None:
        async for tick in ticks(self.place.lines_per_second):
            if tick == lines:
                return
            self.numbered.append(f"Line {len(self.numbered) + 1}")
            self.place.say(self.numbered[-1])

    def line_of(self, client: Client, when: str) -> str:
        line = f"{client} talks {when}"
        self.speakers[line] = client
        return line

    def all_say(self, when: str) -> list[str]:
        """At once, because a gap is short. Playwright works only in this thread."""
        room, lines = self.place.room, {client: self.line_of(client, when) for client in self.clients}
        browsers = [client for client in self.clients if isinstance(client, Converse)]

        with ThreadPoolExecutor() as pool:
            others = [pool.submit(client.say_more, room, line) for client, line in lines.items() if client not in browsers]
            for browser in browsers:
                browser.say_more(room, lines[browser])
            for other in others:
                other.result()
        return list(lines.values())

    def await_lines(self, lines: list[str]) -> None:
        until(f"the room's listener has {lines}", lambda: set(lines) <= set(self.place.heard()))
        for client in self.clients:
            until(f"{client} shows {lines}", partial(self.shows, client, lines))

    def shows(self, client: Client, lines: list[str]) -> bool:
        return set(lines) <= set(client.transcript(self.place.room))

    def faults_at_room(self) -> Iterator[str]:
        heard = self.place.heard()
        for line in *self.numbered, *self.speakers:
            if heard.count(line) != 1:
                yield f"the room has {line!r} {heard.count(line)} times"

    def faults(self, client: Client) -> Iterator[str]:
        shown, late = client.transcript(self.place.room), late_lines(client, self.numbered)
        print(f"  {client} shows {len(shown)} lines; {len(late)} of {len(self.numbered)} numbered ones came from the archive")

        # A client can show a user's line where it was typed, so only the numbers must be in order.
        expected = set(self.place.heard())
        wrong = {line: shown.count(line) for line in {*expected, *shown} if shown.count(line) != 1 or line not in expected}
        if wrong:
            yield f"{client} shows these lines so many times, unlike the room: {wrong}"
        if (stored := numbers_in("\n".join(shown))) != numbers_in("\n".join(self.numbered)):
            yield f"{client} has the numbers {stored}"

        until(f"the window of {client} has the last number", lambda: self.numbered[-1] in client.scrollback())
        if (drawn := numbers_in(client.scrollback())) != stored:
            yield f"the window of {client} has the numbers {drawn}"

        # This opens the chat again, and Gajim then draws only its last 20 lines.
        await_room(client, self.place.room)

        if not late:
            yield f"{client} has no line from the archive"
        if joins(client) != 1:
            yield f"{client} has joined {joins(client)} times"


def numbers_in(text: str) -> list[int]:
    return [int(number) for number in re.findall(r"Line (\d+)", text)]
