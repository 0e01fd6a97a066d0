"""Numbered lines in a remote room, through a fault."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

from ..lab import until
from ..stream import codes, name, shown
from ..talk import ticks
from ..xmpp import Client

# A peer can take its time to open a new stream.
RECOVERY_SECONDS_MAX = 90


@asynccontextmanager
async def numbered_talk(say: Callable[[str], None], listeners: list[Client], per_second: float = 10) -> AsyncIterator[None]:
    """Talks before, during and after the block. Each listener must stay, and get each line once, in order."""
    said: list[str] = []

    async def talk() -> None:
        async for number in ticks(per_second):
            said.append(f"line {number}")
            say(said[-1])

    async def heard(text: str) -> None:
        await until(f"`{text}`", lambda: all(text in listener.texts() for listener in listeners), RECOVERY_SECONDS_MAX)

    for listener in listeners:
        listener.unread.clear()

    talking = asyncio.create_task(talk())
    try:
        await heard("line 5")
        yield
        await heard(f"line {len(said) + 10}")
    finally:
        talking.cancel()
    await heard(said[-1])

    for listener in listeners:
        assert listener.texts() == said, listener.texts()
        assert_all_stay(listener)

    late = sum(stanza.find("{urn:xmpp:delay}delay") is not None for stanza in listeners[0].unread)
    print(f"{len(said)} lines, {late} of them from the archive")


def assert_all_stay(listener: Client) -> None:
    """A room removes occupants whose lines bounce. The others can see that, and must then see the return."""
    presences = [stanza for stanza in listener.unread if name(stanza) == "presence"]
    for presence in presences:
        if presence.get("type") is not None:
            assert "110" not in codes(presence), shown(presence)
            print(f"{listener.jid} has seen {shown(presence)}")

    last_types = {presence.get("from"): presence.get("type") for presence in presences}
    assert not any(last_types.values()), last_types
    for presence in presences:
        listener.unread.remove(presence)
