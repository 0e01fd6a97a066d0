"""What the day asks of each client."""

import os
from abc import ABC, abstractmethod
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

DOMAIN = os.environ.get("TEAM_DAY_DOMAIN", "localhost")
ROOMS = f"conference.{DOMAIN}"


def is_room(jid: str) -> bool:
    """Ours, or one of a peer or a bridge."""
    return jid.partition("@")[2].startswith(("conference.", "rooms.", "irc."))


def local_part(jid: str) -> str:
    return jid.partition("@")[0]


class NotOffered(Exception):
    """The client has no such function. The day reports that, and goes on."""


@dataclass
class Device:
    user: str
    password: str
    port: int  # of the user's load balancer on 127.0.0.1; with 0, the client asks DNS for the domain
    home: Path  # survives a restart of the client
    log: Path
    cleanup: ExitStack


class Client(ABC):
    """Actions block until the client has taken them. Questions answer at once, and the day polls them."""

    uses_websocket = False
    uses_omemo = True  # if false, `say` and `decrypted` deal in plain texts
    fixed_port = 0  # for a client that has no setting for the port

    def __init__(self, device: Device) -> None:
        self.device = device
        self.user = device.user
        self.jid = f"{device.user}@{DOMAIN}"

    def __str__(self) -> str:
        return self.device.home.name

    @abstractmethod
    def start(self) -> None:
        """Starts the client, and logs in."""

    @abstractmethod
    def quit(self) -> None: ...

    @abstractmethod
    def add_contact(self, jid: str) -> None: ...

    @abstractmethod
    def accept_contact(self, jid: str) -> None:
        """Waits for the request, approves it, and asks for a subscription in return."""

    def confirm_contact(self, jid: str) -> None:
        """Approves the request that comes in return, unless the client does so by itself."""

    @abstractmethod
    def has_contact(self, jid: str) -> bool:
        """Whether the client's roster has the subscription `both`."""

    @abstractmethod
    def make_group(self, room: str) -> None:
        """Creates and bookmarks a persistent room for members only, who see each other's addresses."""

    @abstractmethod
    def invite(self, room: str, jid: str) -> None: ...

    @abstractmethod
    def accept_invitation(self, room: str) -> None:
        """Waits for the invitation, and joins and bookmarks the room."""

    @abstractmethod
    def is_in(self, room: str) -> bool: ...

    @abstractmethod
    def open_chat(self, jid: str) -> None: ...

    @abstractmethod
    def say(self, jid: str, text: str) -> None:
        """Sends the text with OMEMO to a contact or room whose chat is open."""

    def say_more(self, jid: str, text: str) -> None:
        """Follows a `say` in the same chat, as fast as the driver can."""
        self.say(jid, text)

    @abstractmethod
    def decrypted(self, jid: str) -> list[str]:
        """The texts of the OMEMO messages in the open chat with this contact or room."""

    def transcript(self, room: str) -> list[str]:
        """The plain texts of the open room, in the order of the window."""
        return self.decrypted(room)

    def change_nick(self, room: str, nick: str) -> None:
        """Follows a `say` in this room."""
        self.say_more(room, f"/nick {nick}")

    def occupant_list(self, room: str) -> str:
        """The text of the open room's list of occupants."""
        raise NotOffered(f"{self} shows no list of occupants")

    @abstractmethod
    def set_avatar(self, picture: Path) -> None: ...

    @abstractmethod
    def avatar(self, jid: str) -> bytes | None:
        """The image that the client has fetched for this contact."""

    @abstractmethod
    def block(self, jid: str) -> None: ...

    @abstractmethod
    def change_password(self, password: str) -> None: ...

    @abstractmethod
    def screenshot(self, path: Path) -> None: ...

    @abstractmethod
    def shown_text(self) -> str: ...

    def scrollback(self) -> str:
        """The window's text, with the messages that have scrolled out of view if the client still draws them."""
        return self.shown_text()
