"""Drives a GTK application: AT-SPI finds and reads widgets, and D-Bus activates the actions behind menus."""

import re
import sqlite3
import subprocess
from collections.abc import Iterator
from contextlib import closing, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from jeepney import DBusAddress, DBusErrorResponse, new_method_call
from jeepney.io.blocking import open_dbus_connection
from jeepney.wrappers import unwrap_msg

from .client import Client, Device
from .desktop import Desktop
from .waiting import PATIENCE, until

ATSPI = "org.a11y.atspi"
ROOT = "/org/a11y/atspi/accessible/root"

# Bits of AtspiStateType.
CHECKED, SENSITIVE, SHOWING, VISIBLE = (1 << bit for bit in (4, 24, 25, 30))
# AtspiCoordType.
ON_SCREEN, IN_WINDOW = 0, 1


@dataclass
class Widget:
    path: str
    role: str
    name: str
    states: int


class GtkClient(Client):
    application: str  # its name on the session bus
    shown: int  # the state of widgets that are on the screen
    process: subprocess.Popen[bytes]
    peer: str  # the application's connection for AT-SPI

    def __init__(self, device: Device) -> None:
        super().__init__(device)
        self.desktop = Desktop(device.home, device.log, device.cleanup)
        self.bus = device.cleanup.enter_context(open_dbus_connection(self.desktop.bus))
        self.desktop.start("/usr/libexec/at-spi2-registryd")
        until("the AT-SPI registry runs", lambda: self.is_on_bus(f"{ATSPI}.Registry"))

    def call(self, peer: str, path: str, method: str, signature: str = "", *arguments: object) -> Any:
        interface, _, member = method.rpartition(".")
        request = new_method_call(DBusAddress(path, peer, interface), member, signature or None, arguments)
        reply = unwrap_msg(self.bus.send_and_get_reply(request, timeout=PATIENCE))
        return reply[0] if reply else None

    def is_on_bus(self, name: str) -> bool:
        return bool(self.call("org.freedesktop.DBus", "/", "org.freedesktop.DBus.NameHasOwner", "s", name))

    def registered(self) -> list[str]:
        return [peer for peer, _ in self.call(f"{ATSPI}.Registry", ROOT, f"{ATSPI}.Accessible.GetChildren")]

    def launch(self, *command: str) -> None:
        self.process = self.desktop.start(*command)
        self.peer = until(f"{self} has registered with AT-SPI", self.registered)[0]
        until(f"{self} shows a window", lambda: any(self.widgets()))

    def quit(self) -> None:
        # The application can exit before it answers.
        with suppress(DBusErrorResponse):
            self.activate("quit")
            self.confirm_quit()
        self.process.wait(PATIENCE)
        until(f"{self} has left AT-SPI", lambda: not self.registered())

    def confirm_quit(self) -> None:
        """Answers the question that the application may ask."""

    def actions(self, method: str, signature: str = "", *arguments: object) -> Any:
        path = "/" + self.application.replace(".", "/")
        return self.call(self.application, path, f"org.gtk.Actions.{method}", signature, *arguments)

    def is_enabled(self, action: str) -> bool:
        return action in self.actions("List") and bool(self.actions("Describe", "s", action)[0])

    def activate(self, action: str, *parameter: tuple[str, object]) -> None:
        until(f"{self} enables {action}", lambda: self.is_enabled(action))
        self.actions("Activate", "sava{sv}", action, list(parameter), {})

    def ask(self, path: str, method: str, signature: str = "", *arguments: object) -> Any:
        return self.call(self.peer, path, f"{ATSPI}.{method}", signature, *arguments)

    def attribute(self, path: str, name: str) -> Any:
        return self.call(self.peer, path, "org.freedesktop.DBus.Properties.Get", "ss", f"{ATSPI}.Accessible", name)[1]

    def children(self, parent: str, state: int = 0) -> Iterator[Widget]:
        assert self.process.poll() is None, f"{self} has exited with status {self.process.returncode}"
        # A widget can be destroyed between two calls.
        with suppress(DBusErrorResponse):
            for _, path in self.ask(parent, "Accessible.GetChildren"):
                states = self.ask(path, "Accessible.GetState")[0]
                if states & (state or self.shown):
                    name = self.attribute(path, "Name")
                    # Icons have only a tooltip. GTK 4 names them after their class.
                    if not name or name.startswith("Gtk"):
                        name = self.attribute(path, "Description") or name
                    yield Widget(path, self.ask(path, "Accessible.GetRoleName"), name, states)

    def widgets(self, parent: str = ROOT, state: int = 0) -> Iterator[Widget]:
        """All widgets below the parent that are shown, or that have the given state. Depth first."""
        for child in self.children(parent, state):
            yield child
            yield from self.widgets(child.path, state)

    def matching(self, role: str, name: str = ".*", within: Widget | None = None) -> Iterator[Widget]:
        """The usable widgets whose role and name match these patterns."""
        for widget in self.widgets(within.path if within else ROOT):
            if re.fullmatch(role, widget.role) and widget.states & SENSITIVE and re.fullmatch(name, widget.name, re.DOTALL):
                yield widget

    def find(self, role: str, name: str = ".*", within: Widget | None = None) -> Widget:
        return until(f"{self} shows the {role} {name!r}", lambda: next(self.matching(role, name, within), None))

    def window(self, title: str) -> Widget:
        def found() -> Widget | None:
            return next((window for window in self.children(ROOT) if re.fullmatch(title, window.name)), None)

        return until(f"{self} shows the window {title!r}", found)

    def await_closed(self, window: Widget) -> None:
        until(f"{self} has closed {window.name!r}", lambda: all(other.path != window.path for other in self.children(ROOT)))

    def extents(self, widget: Widget, origin: int) -> tuple[int, int, int, int]:
        x, y, width, height = self.ask(widget.path, "Component.GetExtents", "u", origin)
        return x, y, width, height

    def operate(self, widget: Widget) -> None:
        self.ask(widget.path, "Action.DoAction", "i", 0)

    def push(self, label: str, within: Widget | None = None) -> None:
        self.operate(self.find("(push )?button", label, within))

    def dismiss(self, window: Widget) -> None:
        self.desktop.focus(window.name)
        self.desktop.press("alt+F4")
        self.await_closed(window)

    def fill(self, widget: Widget, text: str) -> None:
        self.ask(widget.path, "EditableText.SetTextContents", "s", text)

    def choose_file(self, title: str, file: Path, button: str) -> None:
        chooser = self.window(title)
        self.desktop.focus(chooser.name)
        self.desktop.press("ctrl+l")
        self.desktop.type(str(file))
        self.push(button, chooser)
        self.await_closed(chooser)

    def say_more(self, jid: str, text: str) -> None:
        # The field still has the focus. A search for it takes seconds in a full window.
        self.desktop.type(text)
        self.desktop.press("Return")

    def screenshot(self, path: Path) -> None:
        self.desktop.screenshot(path)

    def shown_text(self) -> str:
        return "\n".join(widget.name for widget in self.widgets() if widget.name)


def query(database: Path, statement: str, *parameters: object) -> list[Any]:
    """The first column of each row."""
    with closing(sqlite3.connect(f"{database.as_uri()}?mode=rw", uri=True, timeout=PATIENCE)) as connection, connection:
        return [row[0] for row in connection.execute(statement, parameters)]
