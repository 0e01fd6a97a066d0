"""The commands and the firewall of docs/guide/team.md."""

import re

from peers.lab import ROOT

TEXT = (ROOT / "docs/guide/team.md").read_text()


class Page:
    def __init__(self) -> None:
        steps = re.findall(r"(?m)^## \d", TEXT)
        assert len(steps) == 3, f"the page has {len(steps)} steps"

        self.blocks = code_blocks(TEXT)
        self.unused = set(self.blocks)

    def block(self, part: str) -> str:
        """The first code block that contains the part."""
        block = next((block for block in self.blocks if part in block), None)
        assert block, f"the page has no commands with {part!r}"

        self.unused.discard(block)
        return block.strip()


def code_blocks(page: str) -> list[str]:
    return re.findall(r"(?s)```sh\n(.*?)```", page)


def public_tcp_ports() -> list[str]:
    cells = re.findall(r"(?m)^\| TCP (?:and UDP )?([\d, ]+)", TEXT)
    return re.findall(r"\d+", " ".join(cells))


def private_tcp_ports() -> list[str]:
    (between_machines,) = re.findall(r"open\sTCP\s(\d+)\sand\s(\d+)", TEXT)
    return [*public_tcp_ports(), *between_machines]
