"""The judge of losses counts each fate of a message, and finds each missed target."""

from collections import Counter

from ...lab import Lab
from .judge import Count, Inbox, Route, Target, count, removal_violations, violations

# Of "abc": what arrived, what was read from the archive, what went back, and the count.
COUNTS = [
    ("abc", "", "", Count(3, received=3)),
    ("axc", "y", "z", Count(3, received=2, lost=1)),
    ("ac", "", "b", Count(3, received=2, returned=1)),
    ("ab", "", "b", Count(3, received=2, returned=1, lost=1)),
    ("a", "ab", "", Count(3, received=2, from_archive=1, lost=1)),
    ("abbb", "", "", Count(3, received=2, lost=1, doubled=1)),
]

# At two messages a second.
VERDICTS = [
    (Target(), Route.DIRECT_IN, Count(received=1, returned=1, doubled=1), []),
    (Target(), Route.DIRECT_IN, Count(returned=9), ["nothing received"]),
    (Target(), Route.DIRECT_IN, Count(received=1, lost=1), ["1 lost, which is 0.5 s"]),
    (Target(), Route.DIRECT_IN, Count(received=1, lost=1, unwritten=1), []),
    (Target(), Route.DIRECT_IN, Count(received=1, lost=2, unwritten=1), ["2 lost, which is 1.0 s"]),
    (Target(), Route.DIRECT_IN, Count(received=1, lost=4, unwritten=4), ["4 lost, which is 2.0 s"]),
    (Target(5), Route.DIRECT_IN, Count(received=1, lost=10), []),
    (Target(5), Route.DIRECT_IN, Count(received=1, lost=11), ["11 lost, which is 5.5 s"]),
    (Target(5), Route.DIRECT_OUT, Count(received=1, lost=1), ["1 lost, which is 0.5 s"]),
    (Target(5, frozenset({Route.DIRECT_IN})), Route.THEIR_ROOM_IN, Count(received=1, lost=1), ["1 lost, which is 0.5 s"]),
    (Target(returned_seconds_max=0), Route.DIRECT_OUT, Count(received=1, returned=2, doubled=1), ["2 returned"]),
    (Target(may_double=False), Route.DIRECT_OUT, Count(received=1, returned=2, doubled=1), ["1 doubled"]),
]

# The removals from our room, and from theirs.
REMOVALS: list[tuple[Target, list[set[str]], list[set[str]], list[str]]] = [
    (Target(), [], [{"110", "333"}], []),
    (Target(), [], [{"110"}], ["removed without 333"]),
    (Target(), [{"110", "333"}], [], ["removed from our room"]),
    (Target(may_remove=True), [{"110", "333"}], [], []),
    (Target(may_remove=True), [{"110"}], [], ["removed without 333"]),
]


async def run(_: Lab) -> None:
    for live, archived, returned, expected in COUNTS:
        assert count(list("abc"), Inbox(Counter(live), set(archived)), set(returned)) == expected, expected
    assert Count(1, 2, 3, 4, 5, 6) + Count(6, 5, 4, 3, 2, 1) == Count(7, 7, 7, 7, 7, 7)

    for target, route, counted, complaints in VERDICTS:
        assert violations(target, route, counted, per_second=2) == complaints, (target, route, counted)

    for target, ours, theirs, complaints in REMOVALS:
        assert removal_violations(target, ours, theirs) == complaints, (target, ours, theirs)
