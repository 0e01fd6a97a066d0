"""Dino 0.4. Most of its widgets have no names, so the driver finds some by their position."""

import re
from pathlib import Path

from .client import Device, NotOffered, is_room
from .desktop import write
from .gtk import CHECKED, IN_WINDOW, VISIBLE, GtkClient, Widget, query
from .waiting import until

PLAIN, OMEMO = 0, 2  # in Dino's enum Encryption


class Dino(GtkClient):
    # The nick in its bookmarks, if a group gives one.
    nick = ""
    application = "im.dino.Dino"
    shown = VISIBLE  # GTK 4.8 sets SHOWING only for windows
    fixed_port = 5222

    def __init__(self, device: Device) -> None:
        super().__init__(device)
        self.database = device.home / ".local/share/dino/dino.db"
        # Dino shows invitations only as desktop notifications. Shown, they could cover a button.
        write(device.home / ".config/dunst/dunstrc", "[all]\nskip_display = yes\n")
        self.desktop.start("dunst")
        until("the notification service runs", lambda: self.is_on_bus("org.freedesktop.Notifications"))
        # The first start creates the database.
        self.launch("dino-im")
        self.quit()
        statement = "INSERT INTO account (bare_jid, resourcepart, password, enabled, mam_earliest_synced) VALUES (?, ?, ?, 1, 0)"
        query(self.database, statement, self.jid, str(self), device.password)

    def start(self) -> None:
        self.log_start = self.device.log.stat().st_size
        self.launch("dino-im", "--print-xmpp=all")
        until(f"{self} is online", self.is_online)

    def trace(self) -> str:
        """The XML of the current session. Dino stores neither the state of its connection nor presences."""
        return self.device.log.read_bytes()[self.log_start :].decode(errors="replace").rpartition("xmpp-bind}:jid>")[2]

    def presences(self, *parts: str) -> list[str]:
        """The attributes of the received presences that have all these parts."""
        presences = re.findall(r"XMPP IN .*\n<\S*presence(.*)", self.trace())
        return [presence for presence in presences if all(part in presence for part in parts)]

    def got_presence(self, *parts: str) -> bool:
        return bool(self.presences(*parts))

    def is_online(self) -> bool:
        return self.got_presence(f"from='{self.jid}/{self}'")

    def stored(self, column: str, jid: str) -> int | None:
        """A column of the conversation. A room can also have a hidden one of type 0, for direct chats."""
        statement = f"SELECT conversation.{column} FROM conversation JOIN jid ON jid.id = jid_id WHERE bare_jid = ? AND type = ?"
        return next(iter(query(self.database, statement, jid, is_room(jid))), None)

    def conversation(self, jid: str) -> tuple[str, int]:
        return "i", until(f"{self} knows {jid}", lambda: self.stored("id", jid))

    def add_contact(self, jid: str) -> None:
        self.activate("add_chat")
        chooser = self.window("Start Conversation")
        self.push("GtkButton", chooser)
        dialog = self.window("Add Contact")
        self.fill(self.find("text box", within=dialog), jid)
        self.push("Add", dialog)
        self.await_closed(dialog)
        self.dismiss(chooser)

    def accept_contact(self, jid: str) -> None:
        until(f"{self} has a request of {jid}", lambda: self.got_presence(f"from='{jid}'", "type='subscribe'"))
        self.open_chat(jid)
        self.push("Accept")

    confirm_contact = accept_contact

    def has_contact(self, jid: str) -> bool:
        return query(self.database, "SELECT subscription FROM roster WHERE jid = ?", jid) == ["both"]

    def join(self) -> None:
        dialog = self.window("Join Channel")
        self.push("Join.*", dialog)
        self.await_closed(dialog)

    def row(self, dialog: Widget, label: str) -> Widget:
        self.find("label", label, dialog)
        return next(row for row in self.matching("list item", within=dialog) if any(self.matching("label", label, row)))

    def switch(self, dialog: Widget, label: str, on: bool) -> None:
        switch = self.find("switch", within=self.row(dialog, label))
        if bool(switch.states & CHECKED) != on:
            self.operate(switch)

    def make_group(self, room: str) -> None:
        self.desktop.run("dino-im", f"xmpp:{room}?join")
        self.join()
        self.open_chat(room)
        self.push("Channel details")
        dialog = self.window("Conference Details")
        for label, on in ("Persistent", True), ("Members only", True), ("Publicly searchable", False):
            self.switch(dialog, label, on)
        # The second choice is "anyone".
        choices = self.find("combo box", within=self.row(dialog, "Permission to view JIDs"))
        self.ask(choices.path, "Selection.SelectChild", "i", 1)
        self.dismiss(dialog)

    def invite(self, room: str, jid: str) -> None:
        self.open_chat(room)
        self.choose(self.find("button", "Members"), "Invite")
        dialog = self.window("Invite to Conference")
        self.click(self.find("label", jid, dialog), self.desktop.focus(dialog.name))
        self.push("Invite", dialog)
        self.await_closed(dialog)

    def click(self, widget: Widget, window: str, left: int = 0, top: int = 0) -> None:
        """For widgets without an action. GTK 4 knows positions only within a window."""

        def centre() -> tuple[int, int] | None:
            x, y, width, height = self.extents(widget, IN_WINDOW)
            return (x - left + width // 2, y - top + height // 2) if width else None

        self.desktop.click(*until(f"{self} has laid out {widget.name!r}", centre), window)

    def choose(self, menu: Widget, item: str) -> None:
        main = self.desktop.focus("Dino")
        self.operate(self.find("button", within=menu))
        popup = until(f"{self} has opened a menu", lambda: self.desktop.windows("Dino") - {main}).pop()
        # GTK reports positions as if the menu's window began at its button.
        self.click(self.find("label", item, menu), popup, *self.extents(menu, IN_WINDOW)[:2])
        until(f"{self} has closed the menu", lambda: self.desktop.windows("Dino") == {main})

    def accept_invitation(self, room: str) -> None:
        # The invitation creates the conversation. This action is the button of its desktop notification.
        self.activate("open-muc-join", self.conversation(room))
        self.join()

    def is_in(self, room: str) -> bool:
        own = self.presences(f"from='{room}/{self.nick or self.user}'")
        # A refusal and a removal have a type.
        return bool(self.stored("active", room) and own) and "type=" not in own[-1]

    def open_chat(self, jid: str) -> None:
        if is_room(jid):
            self.activate("open-conversation", self.conversation(jid))
        else:
            self.desktop.run("dino-im", f"xmpp:{jid}?message")

    def say(self, jid: str, text: str) -> None:
        def encrypts() -> bool:
            return self.stored("encryption", jid) == OMEMO

        if self.uses_omemo and not encrypts():
            # The padlock is the last menu of the window. Each menu contains a button of the same name.
            self.choose(list(self.matching("button", "GtkMenuButton"))[-2], "OMEMO")
            until(f"{self} has turned OMEMO on", encrypts)
        field = self.find("text box", "GtkTextView")
        self.click(field, self.desktop.focus("Dino"))
        self.desktop.type(text)
        self.desktop.press("Return")

    def decrypted(self, jid: str) -> list[str]:
        statement = """SELECT body FROM message JOIN jid ON jid.id = counterpart_id
            WHERE bare_jid = ? AND encryption = ? ORDER BY time, message.id"""
        return query(self.database, statement, jid, OMEMO if self.uses_omemo else PLAIN)

    def occupant_list(self, room: str) -> str:
        main, menu = self.desktop.focus("Dino"), self.find("button", "Members")
        self.operate(self.find("button", within=menu))
        until(f"{self} has opened a menu", lambda: self.desktop.windows("Dino") - {main})
        labels = [label.name for label in self.matching("label", within=menu)]

        self.desktop.press("Escape")
        until(f"{self} has closed the menu", lambda: self.desktop.windows("Dino") == {main})
        return "\n".join(labels)

    def set_avatar(self, picture: Path) -> None:
        self.activate("accounts")
        dialog = self.window("Accounts")
        self.push("GtkButton", dialog)
        self.choose_file("Select avatar", picture, "Select.*")
        self.dismiss(dialog)

    def avatar(self, jid: str) -> bytes | None:
        self.open_chat(jid)
        hashes = query(self.database, "SELECT hash FROM contact_avatar JOIN jid ON jid.id = jid_id WHERE bare_jid = ?", jid)
        return next((file.read_bytes() for name in hashes for file in self.database.parent.glob(f"avatars/{name}")), None)

    def block(self, jid: str) -> None:
        self.open_chat(jid)
        self.push("Conversation details")
        dialog = self.window("Contact Details")
        self.switch(dialog, "Block", True)
        self.dismiss(dialog)

    def change_password(self, password: str) -> None:
        raise NotOffered("Dino 0.4 cannot change the password at the server")
