"""The web chat as the nodes serve it, with its plugin. The driver has only the page and its frames."""

from xml.etree import ElementTree

from playwright.sync_api import WebSocket

from ..client import DOMAIN, Device
from ..converse import Converse

ENABLED = "{urn:xmpp:sm:3}enabled"
RESUMED = "{urn:xmpp:sm:3}resumed"


class WebChat(Converse):
    resolver_rules = ""
    checks_certificates = True

    def __init__(self, device: Device) -> None:
        super().__init__(device)
        self.connections = 0
        self.sessions = 0
        self.socket: WebSocket | None = None  # the last one that had a session
        self.leaves: list[str] = []

    def register(self, link: str, user: str) -> None:
        page = self.browser.new_page()
        page.goto(link)
        page.locator("#password").fill(self.device.password)
        # The admin's link has the name already.
        if page.locator("#name").is_editable():
            page.locator("#name").fill(user)

        page.locator("#submit").click()
        page.locator("#done").wait_for()
        page.close()

    def start(self) -> None:
        self.open_tab(f"https://{DOMAIN}/")
        self.visible("input[name=jid]").fill(self.user)
        self.visible("input[name=password]").fill(self.device.password)
        self.visible("input[name=password]").press("Enter")

    def trace(self, socket: WebSocket) -> None:
        super().trace(socket)
        self.connections += 1
        socket.on("framereceived", lambda frame: self.note(socket, frame))

    def note(self, socket: WebSocket, frame: str | bytes) -> None:
        element = ElementTree.fromstring(frame)
        if element.tag in (ENABLED, RESUMED):
            self.socket = socket
        if element.tag == ENABLED:
            self.sessions += 1
        if element.get("type") == "unavailable" and element.find("{http://jabber.org/protocol/muc#user}x") is not None:
            self.leaves.append(element.attrib["from"])

    def is_online(self) -> bool:
        # Playwright reports frames only during a call.
        self.page.title()
        return self.socket is not None and not self.socket.is_closed()

    def is_in(self, room: str) -> bool:
        return self.visible(f"converse-muc[jid='{room}'] .chat-textarea").count() == 1

    def open_chat(self, jid: str) -> None:
        """The team's only room opens by itself."""

    def show(self, jid: str) -> None:
        self.visible(f"a:is([data-room-jid='{jid}'], [data-headline-jid='{jid}'], [data-jid='{jid}'])").first.click()

    def say(self, jid: str, text: str) -> None:
        super().say(jid, text)
        self.page.wait_for_function("() => document.querySelector('.chat-textarea')?.value === ''")


class Witness(WebChat):
    """Stays with the third machine."""

    resolver_rules = f"MAP {DOMAIN} 192.0.2.3"
