"""Clients talk in a room before, during and after an outage."""

import time
from itertools import count

from .client import Client
from .team import await_text
from .waiting import until

PROMISED = 300  # seconds: `resume_seconds_max`
LATE_LEAVE = 35  # seconds after a new login, by which the former session has left: `detach_grace_ms` and a margin
LINE_EVERY = 5  # seconds

LINE_NUMBERS = count(1)


class Meeting:
    """The outage hits the victims. The witness is at another node."""

    def __init__(self, room: str, victims: list[Client], witness: Client) -> None:
        self.room, self.victims, self.witness = room, victims, witness
        self.members = [*victims, witness]
        self.speakers: dict[str, Client] = {}  # by line
        self.said_at = time.monotonic()

    def say(self, speaker: Client) -> str:
        line = f"Line {next(LINE_NUMBERS)} of {speaker}"
        speaker.open_chat(self.room)
        speaker.say(self.room, line)
        self.speakers[line] = speaker
        self.said_at = time.monotonic()
        return line

    def await_line(self, line: str) -> None:
        for reader in self.members:
            if reader is not self.speakers[line]:
                await_text(reader, self.room, line)

    def take_turns(self) -> None:
        for member in self.members:
            self.await_line(self.say(member))

    def await_return(self, since: float) -> None:
        """The witness talks until each client has one of these lines."""
        lines = {self.say(self.witness)}
        away = list(self.victims)

        def are_back() -> bool:
            if time.monotonic() > self.said_at + LINE_EVERY:
                lines.add(self.say(self.witness))
            for client in [client for client in away if lines.intersection(client.decrypted(self.room))]:
                print(f"  {client} is back after {time.monotonic() - since:.0f} s")
                away.remove(client)
            return not away

        until("all clients are back", are_back, PROMISED)

    def end(self, leaves: list[str]) -> None:
        """`leaves` is the list in which the witness goes on noting who leaves."""
        time.sleep(LATE_LEAVE)
        self.take_turns()
        assert not leaves, f"{self.witness} saw {leaves} leave"

        for line in self.speakers:
            self.await_line(line)
        print(f"  nobody was seen leaving, and each has all {len(self.speakers)} lines once")
