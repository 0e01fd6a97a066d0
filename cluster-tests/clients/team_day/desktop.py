"""A virtual screen with its own home directory and session bus, for one client."""

import os
import subprocess
from contextlib import ExitStack
from pathlib import Path

from .waiting import PATIENCE, end, until

WIDTH, HEIGHT = 1280, 1000

# Gajim refuses to run as root, and xterm fails as the root of a user namespace.
AS_USER = ["unshare", "--map-user=1000", "--map-group=1000"] if os.getuid() == 0 else []

# Unlike the standard configuration, this starts no services such as keyrings and portals.
# A client in its own user namespace cannot prove its user. Only the owner of the home directory reaches the socket.
BUS = """<busconfig>
  <type>session</type>
  <listen>{address}</listen>
  <allow_anonymous/>
  <policy context="default"><allow send_destination="*"/><allow receive_sender="*"/><allow own="*"/></policy>
</busconfig>"""


class Desktop:
    def __init__(self, home: Path, log: Path, cleanup: ExitStack) -> None:
        self.cleanup = cleanup
        self.log = cleanup.enter_context(log.open("ab"))
        self.bus = f"unix:path={home}/bus"
        self.environment = {
            "PATH": os.defpath,
            "HOME": str(home),
            "XDG_RUNTIME_DIR": str(home),
            "XDG_CACHE_HOME": str(home / ".cache"),
            "LC_ALL": "C.UTF-8",
            "DBUS_SESSION_BUS_ADDRESS": self.bus,
            "DBUS_SYSTEM_BUS_ADDRESS": self.bus,
            "AT_SPI_BUS_ADDRESS": self.bus,
            "GSETTINGS_BACKEND": "memory",
            "GSK_RENDERER": "cairo",
            # The default monitor reports "offline" if there is only loopback.
            "GIO_USE_NETWORK_MONITOR": "base",
        }
        for toolkit in "gtk-3.0", "gtk-4.0":
            # A click could miss a widget that still moves.
            write(home / ".config" / toolkit / "settings.ini", "[Settings]\ngtk-enable-animations=0\ngtk-cursor-blink=0\n")

        write(home / "bus.conf", BUS.format(address=self.bus))
        self.start("dbus-daemon", "--nofork", f"--config-file={home}/bus.conf")
        until("the session bus listens", (home / "bus").exists)

        # The abstract socket belongs to our network namespace. A socket file would collide with the user's display.
        screen = ["-screen", "0", f"{WIDTH}x{HEIGHT}x24", "-nolisten", "unix", "-noreset", "-extension", "GLX"]
        with (home / "display").open("wb") as number:
            server = subprocess.Popen(["Xvfb", "-displayfd", "1", *screen], stdout=number, stderr=self.log)
        cleanup.callback(end, server)
        self.environment["DISPLAY"] = ":" + until("Xvfb listens", (home / "display").read_text).strip()

        # Without a window manager, dialogs get no keyboard focus.
        self.start("openbox", "--startup", f"touch {home}/managed")
        until("the window manager runs", (home / "managed").exists)

    def start(self, *command: str) -> subprocess.Popen[bytes]:
        process = subprocess.Popen(command, env=self.environment, stdin=subprocess.DEVNULL, stdout=self.log, stderr=self.log)
        self.cleanup.callback(end, process)
        return process

    def run(self, *command: str) -> str:
        return subprocess.check_output(command, env=self.environment, stderr=self.log, text=True, timeout=PATIENCE)

    def press(self, *keys: str) -> None:
        self.run("xdotool", "key", *keys)

    def type(self, text: str) -> None:
        self.run("xdotool", "type", "--", text)

    def click(self, x: int, y: int, window: str = "") -> None:
        origin = ["--window", window] if window else []
        self.run("xdotool", "mousemove", *origin, str(x), str(y), "click", "1")

    def windows(self, title: str) -> set[str]:
        """The X ids of the visible windows with this title."""
        try:
            return set(self.run("xdotool", "search", "--onlyvisible", "--name", f"^{title}$").split())
        except subprocess.CalledProcessError:
            # There is none, or some window closed during the search.
            return set()

    def focus(self, title: str) -> str:
        window = until(f"the window {title!r} is visible", lambda: self.windows(title)).pop()
        self.run("xdotool", "windowactivate", "--sync", window)
        return window

    def screenshot(self, path: Path) -> None:
        self.run("import", "-silent", "-window", "root", str(path))


def write(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
