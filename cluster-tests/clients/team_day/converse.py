"""Converse.js in headless Chromium. Playwright uses its forms and buttons, and reads its models."""

import base64
import os
import shutil
from contextlib import ExitStack
from functools import cache, cached_property, partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread
from typing import Any

from playwright.sync_api import Locator, Page, Playwright, WebSocket, sync_playwright

from .client import Client, Device, is_room
from .desktop import HEIGHT, WIDTH, write
from .waiting import PATIENCE, until

PAGE = """<!doctype html><meta charset="utf-8"><link rel="stylesheet" href="/dist/converse.min.css">
<script type="module" src="/dist/converse.min.js"></script><body class="converse-fullscreen">"""

# Only a plugin gets the API.
INITIALIZE = """settings => {
  converse.plugins.add("driver", { initialize() { window.api = this._converse.api; window.state = this._converse.state; } });
  converse.initialize({ ...settings, whitelisted_plugins: ["driver"] });
}"""


@cache
def playwright() -> Playwright:
    """A thread can have only one, so all devices share it."""
    return sync_playwright().start()


class Files(SimpleHTTPRequestHandler):
    def log_message(self, format: str, *args: object) -> None:
        """Requests for files are of no interest."""


def serve(directory: Path, cleanup: ExitStack) -> str:
    """Serves the page on loopback, where browsers offer OMEMO's WebCrypto without TLS. Returns its URL."""
    write(directory / "index.html", PAGE)
    (directory / "dist").symlink_to(Path(os.environ["CONVERSE"]) / "dist")
    server = cleanup.enter_context(ThreadingHTTPServer(("127.0.0.1", 0), partial(Files, directory=str(directory))))
    Thread(target=server.serve_forever, daemon=True).start()
    cleanup.callback(server.shutdown)
    return f"http://127.0.0.1:{server.server_port}/"


class Converse(Client):
    uses_websocket = True
    resolver_rules = "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost"
    checks_certificates = False  # Chromium does not read the system's CAs
    page: Page

    def __init__(self, device: Device) -> None:
        super().__init__(device)
        self.log = device.cleanup.enter_context(device.log.open("a", buffering=1))
        self.browser = playwright().chromium.launch_persistent_context(
            device.home,
            executable_path=shutil.which("chromium"),
            args=["--disable-gpu", "--disable-quic", f"--host-resolver-rules={self.resolver_rules}"],
            ignore_https_errors=not self.checks_certificates,
            viewport={"width": WIDTH, "height": HEIGHT},
            reduced_motion="reduce",
        )
        device.cleanup.callback(self.browser.close)
        self.browser.set_default_timeout(PATIENCE * 1000)

    @cached_property
    def url(self) -> str:
        return serve(self.device.home / "site", self.device.cleanup)

    def open_tab(self, url: str) -> None:
        self.page = self.browser.new_page()
        self.page.on("console", lambda line: print("console", line.text, file=self.log))
        self.page.on("pageerror", lambda error: print("exception", error.message, file=self.log))
        self.page.on("websocket", self.trace)
        self.page.goto(url)

    def start(self) -> None:
        self.open_tab(self.url)
        settings = {
            "jid": self.jid,
            "password": self.device.password,
            "auto_login": True,
            "websocket_url": f"wss://127.0.0.1:{self.device.port}/xmpp-websocket",
            "discover_connection_methods": False,
            "muc_nickname_from_jid": True,
            # With a second device, Converse sends these in OMEMO 2 even to contacts without it, who show an error.
            "send_chat_state_notifications": False,
            "send_chat_markers": [],
            "view_mode": "fullscreen",
        }
        self.page.evaluate(INITIALIZE, settings)
        until(f"{self} is online", self.is_online)
        self.page.evaluate("() => { api.waitUntil('OMEMOInitialized').then(() => window.hasKeys = true) }")
        self.page.wait_for_function("window.hasKeys")

    def trace(self, socket: WebSocket) -> None:
        socket.on("framereceived", lambda frame: print("in ", frame, file=self.log))
        socket.on("framesent", lambda frame: print("out", frame, file=self.log))

    def read(self, expression: str, jid: str = "") -> Any:
        return self.page.evaluate(f"jid => {expression}", jid)

    def visible(self, selector: str) -> Locator:
        return self.page.locator(selector).filter(visible=True)

    def choose(self, item: str) -> None:
        """Clicks an item of a drop-down menu."""
        self.visible(f"converse-dropdown:has({item}) > button").click()
        self.visible(item).click()

    def submit(self, **fields: str) -> None:
        """Fills in the open dialog, and waits until it has closed."""
        for name, value in fields.items():
            self.visible(f".modal input[name={name}]").fill(value)
        # A list of completions can cover the button.
        self.visible(".modal [type=submit]").dispatch_event("click")
        self.visible(".modal").wait_for(state="hidden")

    def quit(self) -> None:
        # Closing the tab alone would leave a session that waits for its resumption, and counts as online.
        self.read("api.connection.get().disconnect()")
        self.page.close()

    def is_online(self) -> bool:
        return bool(self.read("window.api?.connection.authenticated() && api.connection.connected()"))

    def add_contact(self, jid: str) -> None:
        self.choose(".add-contact")
        self.submit(jid=jid)

    def accept_contact(self, jid: str) -> None:
        self.choose(".accept-xmpp-request")
        self.submit()
        # The dialog means to do this, but calls the model's `subscribe`, which only adds an observer.
        self.read("void state.roster.get(jid).subscribeToPresence()", jid)

    def confirm_contact(self, jid: str) -> None:
        # Converse looks for keys only when a chat opens. It opened this one before it could read keys for contacts only.
        until(f"{self} has the contact {jid}", lambda: self.has_contact(jid))
        self.open_chat(jid)
        self.choose(".close-chatbox-button")

    def has_contact(self, jid: str) -> bool:
        return bool(self.read("state.roster?.get(jid)?.get('subscription') === 'both'", jid))

    def make_group(self, room: str) -> None:
        self.choose(".show-add-muc-modal")
        self.submit(chatroom=room)
        until(f"{self} is in {room}", lambda: self.is_in(room))
        self.choose(".configure-chatroom-button")
        for option, value in ("membersonly", True), ("persistentroom", True), ("publicroom", False):
            self.visible(f"[name='muc#roomconfig_{option}']").set_checked(value)
        self.visible("[name='muc#roomconfig_whois']").select_option("anyone")
        self.submit()

    def invite(self, room: str, jid: str) -> None:
        self.open_chat(room)
        self.choose(".open-invite-modal")
        self.submit(invitee_jids=jid)

    def accept_invitation(self, room: str) -> None:
        dialogs = self.visible(".modal").filter(has_text=room)
        dialogs.locator("[type=submit]").first.dispatch_event("click")
        until(f"{self} is in {room}", lambda: self.is_in(room))
        # Converse asks twice if it gets the invitation both as an offline message and from the archive.
        cancel = dialogs.get_by_text("Cancel")
        until(f"{self} asks no more", lambda: not cancel.evaluate_all("buttons => buttons.map(button => button.click())"))

    def is_in(self, room: str) -> bool:
        return bool(self.read("state.chatboxes.get(jid)?.session?.get('connection_status') === converse.ROOMSTATUS.ENTERED", room))

    def open_chat(self, jid: str) -> None:
        if self.read("!!state.blocklist?.get(jid)", jid):
            # Blocking removes the contact from the list.
            self.read("void api.chats.open(jid, {}, true)", jid)
        else:
            self.visible(f".open-room[data-room-jid='{jid}']" if is_room(jid) else f".open-chat[data-jid='{jid}']").first.click()
        self.visible(f":is(converse-chat, converse-muc)[jid='{jid}'] .chat-textarea").wait_for()

    def turn_omemo_on(self, jid: str) -> None:
        until(f"{self} offers OMEMO for {jid}", lambda: self.read("state.chatboxes.get(jid).get('omemo_supported')", jid))
        if not self.read("state.chatboxes.get(jid).get('omemo_active')", jid):
            self.visible(".toggle-omemo").click()

    def say(self, jid: str, text: str) -> None:
        if self.uses_omemo:
            self.turn_omemo_on(jid)
        self.visible(".chat-textarea").fill(text)
        self.visible(".chat-textarea").press("Enter")

    def decrypted(self, jid: str) -> list[str]:
        encrypted = "[data-encrypted=true]" if self.uses_omemo else ""
        messages = self.page.locator(f"[jid='{jid}'] .chat-msg{encrypted} .chat-msg__text")
        return [text.strip() for text in messages.all_text_contents()]

    def occupant_list(self, room: str) -> str:
        return "\n".join(self.page.locator(f"[jid='{room}'] .occupant-nick").all_text_contents())

    def send_file(self, file: Path) -> None:
        self.page.locator("converse-muc input.fileupload").set_input_files(file)

    def has_reflected_file(self, room: str) -> bool:
        return bool(self.read("state.chatboxes.get(jid).messages.some(sent => sent.oob_url && sent[`stanza_id ${jid}`])", room))

    def set_avatar(self, picture: Path) -> None:
        self.visible(".show-profile").click()
        self.page.locator("converse-image-picker input[type=file]").set_input_files(picture)
        self.submit()

    def avatar(self, jid: str) -> bytes | None:
        image = self.read("state.roster.get(jid)?.vcard?.get('image')", jid)
        return base64.b64decode(image) if image else None

    def block(self, jid: str) -> None:
        self.open_chat(jid)
        self.choose(".block-user")
        self.submit()

    def change_password(self, password: str) -> None:
        self.visible(".show-profile").click()
        self.visible("#passwordreset-tab").click()
        for name in "password", "password_check":
            self.visible(f".modal input[name={name}]").fill(password)
        self.visible(".modal [type=submit]").click()
        self.page.get_by_text("Your new password has been set").wait_for()

    def screenshot(self, path: Path) -> None:
        self.browser.pages[-1].screenshot(path=path)

    def shown_text(self) -> str:
        return self.page.inner_text("body")
