"""The settings and commands of docs/moving-in.md."""

import asyncio
import re

from ...lab import ROOT, call


def blocks(heading: str, language: str) -> list[str]:
    """The code of the section whose heading ends so."""
    sections = re.split(r"^##+ ", (ROOT / "docs/moving-in.md").read_text(), flags=re.MULTILINE)[1:]
    (section,) = (text for text in sections if text.partition("\n")[0].lower().endswith(heading.lower()))
    found = re.findall(f"```{language}\n(.*?)```", section, re.DOTALL)
    assert found, f"the section `{heading}` has no {language}"
    return found


async def shell(script: str) -> str:
    return await asyncio.to_thread(call, "bash", "-ec", script)


async def follow(heading: str) -> str:
    """Returns the output of the section's last block."""
    return [await shell(script) for script in blocks(heading, "sh")][-1]
