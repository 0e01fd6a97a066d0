"""Profanity 0.13 in tmux, which types for it and reads its screen. An xterm shows the same screen for pictures."""

import os
import re
from pathlib import Path

from .client import ROOMS, Client, Device, is_room, local_part
from .desktop import AS_USER, Desktop, write
from .waiting import PATIENCE, until

ROWS, TALL_ROWS = 72, 500
PANEL_COLUMN = 153  # a room's side panel takes 15 % of the 180 columns

PREFERENCES = """[ui]
splash=false
wrap=false
history=false
titlebar.muc.title.jid=true
titlebar.muc.title.name=false
[notifications]
invite=false
message=false
room=false
sub=false
[connection]
carbons=true
reconnect=1
[logging]
rotate=false
[omemo]
trustmode=blind
"""

ACCOUNT = """[{jid}]
enabled=true
jid={jid}
resource={resource}
password={device.password}
server=127.0.0.1
port={device.port}
muc.service={rooms}
muc.nick={device.user}
"""

# Profanity shows the fields of the room's form only by their labels.
PRIVATE_GROUP = {"Persistent": "on", "Only members may join": "on", "List the room": "off", "Who may see real JIDs": "anyone"}


class Profanity(Client):
    def __init__(self, device: Device) -> None:
        super().__init__(device)
        self.desktop = Desktop(device.home, device.log, device.cleanup)
        self.desktop.environment["NO_AT_BRIDGE"] = "1"
        self.data = device.home / ".local/share/profanity"
        write(device.home / ".config/profanity/profrc", PREFERENCES)
        self.starts = 0
        socket = device.home / "tmux"
        self.tmux = ["tmux", "-S", str(socket), "-f", os.devnull]
        self.desktop.start(*self.tmux, "-D")
        until("tmux listens", socket.exists)

    def start(self) -> None:
        write(self.data / "accounts", ACCOUNT.format(jid=self.jid, resource=self, device=self.device, rooms=ROOMS))
        has_keys = any(self.data.glob("omemo/*/identity.txt"))
        self.starts += 1
        self.log = self.device.log.with_name(f"{self}-start{self.starts}.log")
        command = ["profanity", "--account", self.jid, "--log", "DEBUG", "--logfile", str(self.log)]
        self.desktop.run(*self.tmux, "new", "-d", "-x", "180", "-y", str(ROWS), *command)
        look = ["-geometry", "180x73", "-rv", "-fa", "Mono", "-fs", "7"]
        self.terminal = self.desktop.start(*AS_USER, "xterm", *look, "-e", *self.tmux, "attach")
        until(f"{self} is online", self.is_online)
        if not has_keys:
            self.console("/omemo gen", "materials generated")
            self.settle()
            # The first login has complained of the missing keys.
            self.enter("/clear")
        self.settle()

    def quit(self) -> None:
        self.enter("/quit")
        self.terminal.wait(PATIENCE)

    def settle(self) -> None:
        """Waits until Profanity has run all commands, and has an answer to each of its requests.

        It encrypts with the keys that it has at the moment, and only its log tells that it still fetches some.
        """

        def is_settled() -> bool:
            log = self.log.read_text(errors="replace")
            # Other clients need not answer.
            requests = re.findall(r'SENT: <iq(?![^>]* to="[^"]*/)(?=[^>]* type="[gs]et")[^>]* id="([^"]+)"', log)
            return set(requests) <= set(re.findall(r'RECV: <iq[^>]* id="([^"]+)"', log))

        # An answer can cause the next request, which only the second round sees.
        for _ in range(2):
            self.echo()
            until(f"{self} has an answer to each request", is_settled)

    def echo(self) -> None:
        """Profanity reads its input in order, so all earlier commands have run when it shows a later key."""
        self.desktop.run(*self.tmux, "send-keys", "§")
        self.sees("§")
        self.desktop.run(*self.tmux, "send-keys", "BSpace")
        until(f"{self} has an empty input line", lambda: "§" not in self.shown_text())

    def enter(self, line: str) -> None:
        self.desktop.run(*self.tmux, "send-keys", "-l", line, ";", "send-keys", "Enter")

    def sees(self, pattern: str) -> re.Match[str]:
        return until(f"{self} shows {pattern!r}", lambda: re.search(pattern, self.shown_text()))

    def console(self, command: str, answer: str) -> None:
        self.enter("/win 1")
        self.enter(command)
        self.sees(answer)

    def is_online(self) -> bool:
        return "[online]" in self.shown_text().partition("\n")[0]

    def add_contact(self, jid: str) -> None:
        self.console(f"/roster add {jid}", f"Roster item added: {jid}")
        self.enter(f"/sub request {jid}")

    def accept_contact(self, jid: str) -> None:
        self.confirm_contact(jid)
        self.enter(f"/sub request {jid}")

    def confirm_contact(self, jid: str) -> None:
        self.enter("/win 1")
        self.sees(f"Received authorization request from {jid}")
        self.enter(f"/sub allow {jid}")

    def has_contact(self, jid: str) -> bool:
        self.open_chat(jid)
        self.enter("/sub show")
        self.echo()
        return f"{jid} subscription status: both" in self.shown_text()

    def make_group(self, room: str) -> None:
        self.enter(f"/join {room}")
        self.sees("Room locked, requires configuration")
        self.enter("/room config")
        # Each answer scrolls the form, so read all of it first.
        fields = {self.sees(rf"\[(field\d+)\] {label}")[1]: value for label, value in PRIVATE_GROUP.items()}
        for field, value in fields.items():
            self.enter(f"/{field} {value}")
        self.enter("/form submit")
        self.sees("Room configuration successful")
        self.enter("/bookmark add")
        self.settle()

    def invite(self, room: str, jid: str) -> None:
        self.open_chat(room)
        self.enter(f"/invite send {jid}")
        self.settle()

    def accept_invitation(self, room: str) -> None:
        self.enter("/win 1")
        self.sees(f"Room *: {room}")
        self.enter(f"/join {room}")
        self.settle()

    def is_in(self, room: str) -> bool:
        # The console's side panel lists the joined rooms. biboumi names `#hall%server` "#hall on server".
        name = local_part(room).partition("%")[0]
        self.enter("/win 1")
        self.echo()
        return bool(re.search(rf"(?m)^.{{130}} +{name}\b", self.shown_text()))

    def open_chat(self, jid: str) -> None:
        # In a room, /msg takes a nick.
        self.enter("/win 1")
        self.enter(f"/win {jid}" if is_room(jid) else f"/msg {jid}")
        self.echo()
        self.sees(rf"\A +{local_part(jid)}\b")

    def turn_omemo_on(self) -> None:
        if "[OMEMO]" not in self.shown_text():
            self.enter("/omemo start")
            self.sees(r"\[OMEMO\]")
        self.settle()

    def say(self, jid: str, text: str) -> None:
        if self.uses_omemo:
            self.turn_omemo_on()
        self.enter(text)

    def decrypted(self, jid: str) -> list[str]:
        # "~" marks OMEMO. The side panel follows after a gap.
        return re.findall(r"(?m)^[\d:]+ ~ \S+: (.*?)(?:  |$)", self.shown_text())

    def transcript(self, room: str) -> list[str]:
        # The chat log lacks delayed lines, so the window grows until it has room for all.
        self.resize(TALL_ROWS)
        screen = self.shown_text()
        self.resize(ROWS)
        return re.findall(r"(?m)^[\d:]+ - \S+: (.*?)(?:  |$)", screen)

    def occupant_list(self, room: str) -> str:
        return "\n".join(row[PANEL_COLUMN:] for row in self.shown_text().splitlines()[1:-2])

    def resize(self, rows: int) -> None:
        self.desktop.run(*self.tmux, "resize-window", "-y", str(rows))
        # The status bar begins with the time, and lies above the input line.
        self.sees(rf"\A(.*\n){{{rows - 2}}} \[\d\d:\d\d\]")
        self.echo()

    def set_avatar(self, picture: Path) -> None:
        self.console(f"/avatar set {picture}", "Avatar updated successfully")

    def avatar(self, jid: str) -> bytes | None:
        name = jid.replace("@", "_at_")
        self.console(f"/avatar get {jid}", f"Avatar saved as .*{name}")
        return next(self.data.glob(f"avatars/{name}*")).read_bytes()

    def block(self, jid: str) -> None:
        self.console(f"/blocked add {jid}", f"User {jid} successfully blocked")

    def change_password(self, password: str) -> None:
        self.console("/changepassword", "Enter password:")
        self.enter(password)
        self.sees("Confirm password:")
        self.enter(password)
        self.sees("Password successfully changed")

    def screenshot(self, path: Path) -> None:
        self.desktop.screenshot(path)

    def shown_text(self) -> str:
        return self.desktop.run(*self.tmux, "capture-pane", "-p")
