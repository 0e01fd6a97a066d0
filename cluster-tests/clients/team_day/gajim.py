"""Gajim 1.7 with its OMEMO plugin."""

import json
from pathlib import Path
from typing import Any

from .client import DOMAIN, Device, is_room, local_part
from .desktop import AS_USER
from .gtk import ON_SCREEN, ROOT, SHOWING, VISIBLE, GtkClient, Widget, query
from .waiting import until

ACCOUNT = "team"

# Gajim's own code writes its settings, because their format is private.
SET_UP = """
import json, sys
from gajim.common import app, configpaths
from gajim.common.settings import Settings
root, account, general, personal = json.loads(sys.argv[1])
configpaths.set_config_root(root)
configpaths.init()
configpaths.create_paths()
app.settings = settings = Settings()
settings.init()
settings.add_account(account)
for name, value in general.items():
    settings.set_app_setting(name, value)
for name, value in personal.items():
    settings.set_account_setting(account, name, value)
settings.set_plugin_setting("omemo", "active", True)
settings.save()
"""

GENERAL = {
    "autoaway": False,
    "autoxa": False,
    "check_for_update": False,
    "mainwin_height": 850,
    "mainwin_width": 1270,
    "show_notifications": False,
    "show_trayicon": False,
    "sounds_on": False,
    "use_keyring": False,
}


class Gajim(GtkClient):
    application = "org.gajim.Gajim"
    shown = SHOWING

    def __init__(self, device: Device) -> None:
        super().__init__(device)
        self.data = device.home / "gajim"
        personal = {
            "active": True,
            "name": self.user,
            "hostname": DOMAIN,
            "password": device.password,
            "use_custom_host": device.port != 0,
            "custom_host": "127.0.0.1",
            "custom_port": device.port,
        }
        self.desktop.run("python3", "-c", SET_UP, json.dumps([str(self.data), ACCOUNT, GENERAL, personal]))

    def start(self) -> None:
        self.launch(*AS_USER, "gajim", f"--config-path={self.data}", "--loglevel=.nbxmpp.connection=INFO")
        until(f"{self} is online", self.is_online)

    def confirm_quit(self) -> None:
        # With unread messages, Gajim has opened a dialog by now. Otherwise it is exiting.
        for _, path in self.ask(ROOT, "Accessible.GetChildren"):
            if self.attribute(path, "Name") == "Question":
                self.push("Quit", self.window("Question"))

    def is_online(self) -> bool:
        return self.is_enabled(f"{ACCOUNT}-profile")

    def click(self, widget: Widget) -> None:
        """For widgets without an action."""
        x, y, width, height = self.extents(widget, ON_SCREEN)
        self.desktop.click(x + width // 2, y + height // 2)

    def fields(self, within: Widget, role: str = "text") -> list[Widget]:
        """From top to bottom, because they have no names."""
        return sorted(self.matching(role, within=within), key=lambda field: self.extents(field, ON_SCREEN)[1])

    def window_action(self, method: str, signature: str, *arguments: object) -> Any:
        return self.call(self.application, "/org/gajim/Gajim/window/1", f"org.gtk.Actions.{method}", signature, *arguments)

    def show_requests(self) -> None:
        """Acts like a click on a desktop notification."""
        event = {"type": "subscription-request", "sub_type": "", "account": ACCOUNT, "jid": ""}
        self.activate(f"{ACCOUNT}-open-event", ("a{sv}", {name: ("s", value) for name, value in event.items()}))

    def add_contact(self, jid: str) -> None:
        self.activate(f"{ACCOUNT}-add-contact", ("as", [ACCOUNT, jid]))
        self.finish_adding()

    def finish_adding(self) -> None:
        dialog = self.window("Add Contact")
        self.push("Next", dialog)
        self.push("Add Contact", dialog)
        self.await_closed(dialog)

    def accept_contact(self, jid: str) -> None:
        self.show_requests()
        self.push("Accept")
        self.finish_adding()

    def has_contact(self, jid: str) -> bool:
        items = [item for roster in query(self.data / "cache.db", "SELECT roster FROM roster") for item in json.loads(roster)]
        return any(item["jid"]["value"] == jid and item["subscription"] == "both" for item in items)

    def make_group(self, room: str) -> None:
        self.activate("create-groupchat", ("s", ACCOUNT))
        dialog = self.window("Create Group Chat")
        # Only the advanced settings derive the address from the name. "Private" is the default.
        self.operate(self.find("toggle button", within=dialog))
        self.find("radio button", "Private", dialog)
        self.fill(self.fields(dialog)[0], local_part(room))
        self.push("Create", dialog)
        self.find("label", "A new group chat has been created")

    def invite(self, room: str, jid: str) -> None:
        self.open_chat(room)
        self.enter(f"/invite {jid}")

    def accept_invitation(self, room: str) -> None:
        self.show_requests()
        self.push("Show")
        dialog = self.window("Group Chat Invitation")
        self.push("Join", dialog)
        self.await_closed(dialog)

    def is_listed(self, jid: str) -> bool:
        return f'"{jid}"' in query(self.data / "settings.sqlite", "SELECT settings FROM settings WHERE name = 'workspaces'")[0]

    def is_in(self, room: str) -> bool:
        if not self.is_listed(room):
            return False
        self.open_chat(room)
        return bool(self.window_action("Describe", "s", "muc-invite")[0])

    def open_chat(self, jid: str) -> None:
        if is_room(jid):
            self.activate("open-chat", ("as", [ACCOUNT, jid]))
        else:
            chat = {"account": ("s", ACCOUNT), "jid": ("s", jid), "type": ("s", "contact"), "select": ("b", True)}
            types = {"__types": ("a{ss}", {"jid": "JID"})}
            self.window_action("Activate", "sava{sv}", "add-chat", [("a{sv}", chat | types)], {})

    def enter(self, text: str) -> None:
        field = self.find("text", "")
        self.fill(field, text)
        self.ask(field.path, "Component.GrabFocus")
        self.desktop.press("Return")
        until(f"{self} has taken {text!r}", lambda: not self.ask(field.path, "Text.GetText", "ii", 0, -1))

    def say(self, jid: str, text: str) -> None:
        if self.uses_omemo:
            self.window_action("SetState", "sva{sv}", "set-encryption", ("s", "OMEMO"), {})
        self.enter(text)

    def decrypted(self, jid: str) -> list[str]:
        statement = """SELECT message FROM logs JOIN jids USING (jid_id)
            WHERE jid = ? AND json_extract(additional_data, '$.encrypted.name') IS ? ORDER BY time, log_line_id"""
        return query(self.data / "logs.db", statement, jid, "OMEMO" if self.uses_omemo else None)

    def change_nick(self, room: str, nick: str) -> None:
        self.window_action("Activate", "sava{sv}", "muc-change-nickname", [], {})
        # The field has the focus, and the old nick is selected.
        self.find("label", "Change Nickname")
        self.say_more(room, nick)

    def occupant_list(self, room: str) -> str:
        return "\n".join(widget.name for widget in self.widgets(state=VISIBLE) if widget.role == "table cell")

    def send_file(self, file: Path) -> None:
        """Acts like a file that is dropped on the open chat."""
        until(f"{self} offers uploads", lambda: self.window_action("Describe", "s", "send-file-httpupload")[0])
        self.window_action("Activate", "sava{sv}", "send-file", [("as", [file.as_uri()])], {})
        self.push("Send Files")

    def has_reflected_file(self, room: str) -> bool:
        statement = "SELECT stanza_id FROM logs JOIN jids USING (jid_id) WHERE jid = ? AND message LIKE '%/files/%'"
        return any(query(self.data / "logs.db", statement, room))

    def set_avatar(self, picture: Path) -> None:
        self.activate(f"{ACCOUNT}-profile", ("s", ACCOUNT))
        dialog = self.window("Profile")
        self.push("Edit", dialog)
        self.push("Change your profile picture", dialog)
        self.choose_file("Choose Avatar…", picture, "Open")
        self.push("Update", dialog)
        self.push("Save", dialog)
        self.find("push button", "Edit", dialog)
        self.dismiss(dialog)

    def avatar(self, jid: str) -> bytes | None:
        hashes = query(self.data / "cache.db", "SELECT avatar FROM contact WHERE jid = ? AND avatar NOT NULL", jid)
        return next((file.read_bytes() for name in hashes for file in self.data.glob(f"avatars/{name}")), None)

    def block(self, jid: str) -> None:
        self.activate(f"{ACCOUNT}-block-contact", ("s", jid))
        self.push("Block", self.window("Question"))

    def report_spam(self, jid: str) -> None:
        self.activate(f"{ACCOUNT}-block-contact", ("s", jid))
        self.push("Report Spam", self.window("Question"))

    def chat_text(self) -> str:
        """`shown_text` lacks the messages that are in text views."""
        return "\n".join(self.ask(widget.path, "Text.GetText", "ii", 0, -1) or "" for widget in self.matching("text|label"))

    def scrollback(self) -> str:
        # A list that has scrolled does not count as showing.
        texts = [widget for widget in self.widgets(state=VISIBLE) if widget.role in ("text", "label")]
        return "\n".join(self.ask(widget.path, "Text.GetText", "ii", 0, -1) or "" for widget in texts)

    def change_password(self, password: str) -> None:
        self.activate("accounts", ("s", ACCOUNT))
        accounts = self.window("Accounts")
        self.desktop.focus(accounts.name)
        self.click(self.find("label", "Login", accounts))
        login = self.window("Login Settings")
        self.desktop.focus(login.name)
        self.click(self.find("label", "Change Password", login))
        dialog = self.window("Change Password")
        for field in self.fields(dialog, "password text"):
            self.fill(field, password)
        self.push("Change", dialog)
        self.find("label", "Password Changed", dialog)
        self.push("Close", dialog)
        self.await_closed(dialog)
        self.dismiss(accounts)
