"""Three machines, and what their admin does by the page."""

import re
from contextlib import ExitStack
from pathlib import Path

from ..client import ROOMS, Device
from ..team import CHOSEN_PASSWORD, C, await_room
from . import image, internet
from .machine import Machine
from .page import Page, private_tcp_ports, public_tcp_ports
from .web_chat import WebChat

ROOM = f"general@{ROOMS}"

# The test appends these to the page's commands. Their defaults are on the internet.
CONVERSE_OPTION = f"--converse {image.CONVERSE}"
CA_OPTIONS = f"--acme-directory {internet.CA_DIRECTORY} --acme-ca-file {image.CA_FILE}"


class Site:
    def __init__(self, program: Path, cgroup: Path, cleanup: ExitStack) -> None:
        # These close in reverse order, so the screenshots show running clients.
        self.cleanup = cleanup.enter_context(ExitStack())
        self.screenshots = cleanup.enter_context(ExitStack())
        self.page = Page()

        internet.create_switches()
        self.names = internet.NameServer("192.0.2.1")
        internet.start_ca()
        image.create(program)

        self.machines = [Machine(number, cgroup) for number in (1, 2, 3)]
        self.first, self.second, self.third = self.machines
        for machine in self.machines:
            machine.admit_only(public_tcp_ports(), "public")
            machine.admit_only(private_tcp_ports(), "private")
            machine.boot()

    def installation(self) -> str:
        return f"{self.page.block('--agree-tos')} {CA_OPTIONS} {CONVERSE_OPTION}"

    def found(self) -> WebChat:
        """Returns the admin's browser, before the login."""
        self.first.run(self.installation())

        self.admin = self.client(WebChat, "ada")
        self.admin.register(link_in(self.first.run(self.page.block("user admin"))), "ada")

        create_group, self.invitation = self.page.block("group create").splitlines()
        self.first.run(create_group)
        return self.admin

    def invite(self, kind: type[C], user: str) -> C:
        """Not every app takes a link, so the admin's browser opens it."""
        self.admin.register(link_in(self.first.run(self.invitation)), user)
        return enter(self.client(kind, user))

    def client(self, kind: type[C], user: str) -> C:
        home = Path.home() / user
        home.mkdir(mode=0o700)

        client = kind(Device(user, CHOSEN_PASSWORD, 0, home, Path(f"{user}.log"), self.cleanup))
        client.uses_omemo = False
        self.screenshots.callback(client.screenshot, Path(f"{user}.png"))
        return client

    def joining(self, new: Machine, member: Machine) -> str:
        examples = {self.first.private: member.private, self.second.private: new.private, self.second.public: new.public}
        script = re.sub(r"(\d+\.){3}\d+", lambda example: examples[example[0]], self.page.block("--join"))
        return f"{script} {CONVERSE_OPTION}"

    def join(self, new: Machine, member: Machine) -> str:
        """Returns the address of the DNS record that the command prints."""
        printed = new.run(self.joining(new, member))

        record = re.search(r"IN A +(\S+)", printed)
        assert record and record[1] == new.public, f"{new.name} printed no record for its address: {printed}"
        return record[1]

    def grow(self) -> None:
        for new in self.second, self.third:
            self.names.add(self.join(new, self.first))


def enter(client: C) -> C:
    client.start()
    await_room(client, ROOM)
    return client


def link_in(printed: str) -> str:
    link = re.search(r"https://\S+/join#\S+", printed)
    assert link, f"the command printed no link: {printed}"
    return link[0]
