"""The five colleagues, and the checks that all steps use."""

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator
from contextlib import ExitStack, contextmanager
from itertools import count
from pathlib import Path
from typing import TypeVar

from .client import Client, Device, is_room
from .cluster import DOOMED_NODE, SURVIVORS, Cluster
from .converse import Converse
from .dino import Dino
from .gajim import Gajim
from .profanity import Profanity
from .waiting import until
from .with_slixmpp import Slixmpp

C = TypeVar("C", bound=Client)

PASSWORD = "password"
CHOSEN_PASSWORD = "garden-walk-at-noon"
ERROR = re.compile(r"(?im)^.*(?:error|fail|could ?n.t|cannot|unable|not encrypted|not support|you left).*$")


class Devices:
    """Creates accounts with their clients, and takes screenshots."""

    def __init__(self, cluster: Cluster, homes: Path, results: Path, cleanup: ExitStack) -> None:
        self.cluster, self.homes, self.results, self.cleanup = cluster, homes, results, cleanup
        self.step = "00-start"

    def device(self, name: str, user: str, port: int, cleanup: ExitStack) -> Device:
        (self.homes / name).mkdir(mode=0o700)
        return Device(user, PASSWORD, port, self.homes / name, self.results / f"{name}.log", cleanup)

    def account(self, kind: type[C], node: int, user: str = "") -> C:
        user = user or kind.__name__.lower()
        self.cluster.add_user(user, PASSWORD)
        return self.client(kind, node, user)

    def client(self, kind: type[C], node: int, user: str) -> C:
        return kind(self.device(user, user, self.cluster.entrance(node, kind), self.cleanup))

    def photograph(self, client: Client) -> Path:
        path = self.results / f"{self.step}-{client}.png"
        client.screenshot(path)
        return path


class Team(Devices):
    def __init__(self, cluster: Cluster, homes: Path, results: Path, cleanup: ExitStack) -> None:
        super().__init__(cluster, homes, results, cleanup)
        self.rooms: defaultdict[Client, list[str]] = defaultdict(list)
        self.message_numbers = count(1)
        # Gajim precedes Converse, which needs direct invitations.
        self.members: list[Client] = [self.account(kind, DOOMED_NODE) for kind in (Gajim, Converse, Dino)]
        self.members.append(self.account(Profanity, SURVIVORS[0]))
        # Besides playing its own part, slixmpp tells the steps who is online, and what a room announces.
        self.witness = self.account(Slixmpp, SURVIVORS[1])
        self.members.append(self.witness)

    @contextmanager
    def second_device(self, first: Client) -> Iterator[Client]:
        """The same client and account, with an empty home directory.

        Its window is not searched for errors, because no new device can decrypt the archive's OMEMO messages.
        """
        with ExitStack() as cleanup:
            second = type(first)(self.device(f"{first}-2", first.user, first.device.port, cleanup))
            try:
                second.start()
                yield second
            finally:
                self.photograph(second)
            second.quit()

    def pairs(self, distance: int = 1) -> list[tuple[Client, Client]]:
        """Each member with a later one in a circle, so that each has both roles once."""
        return list(zip(self.members, self.members[distance:] + self.members[:distance], strict=True))

    def go_offline(self, member: Client) -> None:
        member.quit()
        if member is not self.witness:
            until(f"{self.witness} sees {member} offline", lambda: not self.witness.sees_online(member.jid))

    def say(self, speaker: Client, jid: str) -> str:
        """Sends a text that no other message has, and returns it."""
        text = f"Message {next(self.message_numbers)}"
        speaker.open_chat(jid)
        speaker.say(jid, text)
        return text

    def tell(self, speaker: Client, jid: str, readers: Iterable[Client]) -> None:
        chats = {reader: jid if is_room(jid) or reader.jid == speaker.jid else speaker.jid for reader in readers}
        chats.pop(speaker, None)
        # If a message opens the chat, Converse also gets it from the archive, decrypts it twice, and can keep the failure.
        for reader, chat in chats.items():
            reader.open_chat(chat)
        text = self.say(speaker, jid)
        for reader, chat in chats.items():
            await_text(reader, chat, text)


def await_text(reader: Client, chat: str, text: str) -> None:
    reader.open_chat(chat)
    copies = until(f"{reader} has decrypted {text!r} in its chat with {chat}", lambda: reader.decrypted(chat).count(text))
    assert copies == 1, f"{reader} has {text!r} {copies} times"


def await_room(client: Client, room: str) -> None:
    until(f"{client} is in {room}", lambda: client.is_in(room))


def await_contact(client: Client, contact: Client) -> None:
    until(f"{client} has a mutual subscription with {contact}", lambda: client.has_contact(contact.jid))


def assert_no_error(client: Client) -> None:
    errors = ERROR.findall(client.shown_text())
    assert not errors, f"{client} shows {errors}"
