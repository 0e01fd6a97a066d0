"""The judge finds each kind of violation, and nothing else."""

from dataclasses import replace

from .judge import Arrival, Record, speech_violations, violations
from .lab import Lab


def heard(letters: str) -> Record:
    """One message a second. A capital letter has the same text, but another id."""
    return Record([Arrival(letter.lower(), letter, time) for time, letter in enumerate(letters)])


# The record, whether occupants may leave, and the verdict. The room has committed "abcd", and "a" is confirmed.
TABLE = [
    (heard("abcd"), False, ""),
    (heard("abcbcd"), False, ""),
    (heard("abd"), True, "gap"),
    (heard("abc"), True, "gap"),
    (heard(""), True, "gap"),
    (heard("acbd"), True, "out of order"),
    (heard("acbcd"), True, "out of order"),
    (heard("abxcd"), True, "not committed"),
    (heard("abBcd"), True, "repeated with another id"),
    (heard("ababcd"), True, "repeated though confirmed"),
    (replace(heard("ab"), removal={"110", "333"}), True, ""),
    (replace(heard("ac"), removal={"110", "333"}), True, "gap"),
    (replace(heard("ab"), removal={"110"}), True, "removed without 333"),
    (replace(heard("ab"), removal={"110", "333"}), False, "somebody left"),
    (replace(heard("abcd"), others_left=1), False, "somebody left"),
    (replace(heard("ab"), is_disconnected=True), False, "somebody left"),
]

# What the room has committed of "abcde", whether the peer keeps the order, and the verdict. "bc" was sent in the outage.
SPEECH = [
    ("axde", True, []),
    ("bcde", True, ["lost outside the outage: a"]),
    ("abcd", False, ["lost outside the outage: e"]),
    ("acbde", False, []),
    ("acbde", True, ["committed too early: c"]),
    ("abced", False, ["committed too early: e"]),
]


async def run(_: Lab) -> None:
    for record, may_leave, expected in TABLE:
        found = violations(record, list("abcd"), may_leave, confirmed_until=1)
        assert ", ".join(complaint.partition(":")[0] for complaint in found) == expected, (record, found)
    assert violations(heard("a"), list("aa"), True, 0) == ["committed twice: 1, from a to a"]
    for committed, keeps_order, complaints in SPEECH:
        assert speech_violations(list("abcde"), list(committed), range(1, 3), keeps_order) == complaints, committed
    assert (heard("abcbcd").repeats(), heard("abcbcd").pause()) == (2, 3)
