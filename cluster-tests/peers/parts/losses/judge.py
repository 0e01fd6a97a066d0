"""Counts what became of the messages of a round, and judges the counts against a target."""

from collections import Counter
from dataclasses import astuple, dataclass, field
from enum import Enum
from math import inf


class Route(Enum):
    """The way of a message. "In" is from a user of the peer, and "out" is to one."""

    OUR_ROOM_IN = "in, our room"
    THEIR_ROOM_IN = "in, their room"
    DIRECT_IN = "in, direct"
    OUR_ROOM_OUT = "out, our room"
    THEIR_ROOM_OUT = "out, their room"
    DIRECT_OUT = "out, direct"


INCOMING = frozenset({Route.OUR_ROOM_IN, Route.THEIR_ROOM_IN, Route.DIRECT_IN})

# ejabberd drops what it routes to a stream that has just closed. No receiver can prevent that.
UNWRITTEN_SECONDS_MAX = 1


@dataclass
class Inbox:
    """What one user got, by the texts of the messages."""

    live: Counter[str] = field(default_factory=Counter)
    # Read from a room's archive, after the room had removed the user.
    archived: set[str] = field(default_factory=set)

    def __contains__(self, text: str) -> bool:
        return text in self.live or text in self.archived


@dataclass(frozen=True)
class Count:
    """A message that arrives and also goes back counts as both received and returned."""

    sent: int = 0
    received: int = 0
    from_archive: int = 0
    returned: int = 0
    lost: int = 0
    doubled: int = 0
    # Those of the lost that the peer never wrote to a stream.
    unwritten: int = 0

    def __add__(self, other: "Count") -> "Count":
        return Count(*(ours + theirs for ours, theirs in zip(astuple(self), astuple(other), strict=True)))

    def __str__(self) -> str:
        archive = f" ({self.from_archive} from the archive)" if self.from_archive else ""
        unwritten = f" ({self.unwritten} inside the peer)" if self.unwritten else ""
        failures = f"{self.returned} returned, {self.lost} lost{unwritten}, {self.doubled} doubled"
        return f"{self.sent} sent, {self.received} received{archive}, {failures}"


@dataclass(frozen=True)
class Target:
    # So many seconds of talk may be lost on each of the `lossy` routes. The others may lose nothing.
    lost_seconds_max: float = 0
    lossy: frozenset[Route] = INCOMING
    returned_seconds_max: float = inf
    may_double: bool = True
    # Whether the peer's users may lose their seats in our room.
    may_remove: bool = False


def count(sent: list[str], inbox: Inbox, returned: set[str]) -> Count:
    return Count(
        sent=len(sent),
        received=sum(text in inbox for text in sent),
        from_archive=sum(text in inbox.archived and text not in inbox.live for text in sent),
        returned=sum(text in returned for text in sent),
        lost=sum(text not in inbox and text not in returned for text in sent),
        doubled=sum(inbox.live[text] > 1 for text in sent),
    )


def lost_max(target: Target, route: Route, per_second: float) -> int:
    return round(target.lost_seconds_max * per_second) if route in target.lossy else 0


def violations(target: Target, route: Route, counted: Count, per_second: float) -> list[str]:
    found = []
    if not counted.received:
        found.append("nothing received")
    if counted.lost - min(counted.unwritten, UNWRITTEN_SECONDS_MAX * per_second) > lost_max(target, route, per_second):
        found.append(f"{counted.lost} lost, which is {counted.lost / per_second:.1f} s")
    if counted.returned > target.returned_seconds_max * per_second:
        found.append(f"{counted.returned} returned")
    if counted.doubled and not target.may_double:
        found.append(f"{counted.doubled} doubled")
    return found


def removal_violations(target: Target, ours: list[set[str]], theirs: list[set[str]]) -> list[str]:
    """Takes the status codes of each removal from our room, and from theirs, where it is the notice of a gap."""
    found = []
    if ours and not target.may_remove:
        found.append("removed from our room")
    if any("333" not in codes for codes in ours + theirs):
        found.append("removed without 333")
    return found
