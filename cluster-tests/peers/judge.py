"""Judges what one occupant received against what its room committed."""

from dataclasses import dataclass, field
from itertools import pairwise
from typing import NamedTuple


class Arrival(NamedTuple):
    text: str
    stanza_id: str
    time: float


@dataclass
class Record:
    arrivals: list[Arrival] = field(default_factory=list)
    # The status codes with which the room removed this occupant. Later arrivals are not recorded.
    removal: set[str] | None = None
    others_left: int = 0
    is_disconnected: bool = False

    def firsts(self) -> dict[str, Arrival]:
        found: dict[str, Arrival] = {}
        for arrival in self.arrivals:
            found.setdefault(arrival.text, arrival)
        return found

    def repeats(self) -> int:
        return len(self.arrivals) - len(self.firsts())

    def pause(self) -> float:
        """The longest time without a new message."""
        return max((later.time - earlier.time for earlier, later in pairwise(self.firsts().values())), default=0)


def violations(record: Record, committed: list[str], may_leave: bool, confirmed_until: float) -> list[str]:
    """What had arrived by `confirmed_until` must not come again."""
    firsts = record.firsts()
    places = {text: place for place, text in enumerate(committed)}
    order = [places[text] for text in firsts if text in places]
    has_ended = record.removal is not None or record.is_disconnected
    due = committed[: max(order, default=-1) + 1] if has_ended else committed
    repeats = [(again, firsts[again.text]) for again in record.arrivals if again is not firsts[again.text]]
    found = {
        "committed twice": [text for place, text in enumerate(committed) if places[text] != place],
        "not committed": [text for text in firsts if text not in places],
        "out of order": [committed[later] for earlier, later in pairwise(order) if later < earlier],
        "gap": [text for text in due if text not in firsts],
        "repeated with another id": [again.text for again, first in repeats if again.stanza_id != first.stanza_id],
        "repeated though confirmed": [again.text for again, first in repeats if first.time < confirmed_until],
    }
    complaints = [f"{what}: {len(texts)}, from {texts[0]} to {texts[-1]}" for what, texts in found.items() if texts]
    if record.removal is not None and "333" not in record.removal:
        complaints.append("removed without 333")
    if not may_leave and (has_ended or record.others_left):
        complaints.append("somebody left")
    return complaints


def speech_violations(sent: list[str], committed: list[str], outage: range, keeps_order: bool) -> list[str]:
    """Judges the messages of a peer's client. Only those of the outage may be lost, or reordered by a peer that does so."""
    places = {text: place for place, text in enumerate(sent)}
    order = [places[text] for text in committed if text in places and (keeps_order or places[text] not in outage)]
    lost = [f"lost outside the outage: {sent[place]}" for place in sorted(set(places.values()) - set(order) - set(outage))]
    early = [f"committed too early: {sent[first]}" for first, second in pairwise(order) if first > second]
    return lost[:1] + early[:1]
