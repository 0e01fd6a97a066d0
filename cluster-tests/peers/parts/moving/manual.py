"""The settings and commands of docs/guide/moving.md."""

import asyncio
import re

from ... import manual
from ...lab import call


def blocks(heading: str, language: str) -> list[str]:
    return manual.blocks("guide/moving.md", heading, language)


async def shell(script: str) -> str:
    return await asyncio.to_thread(call, "bash", "-ec", script)


async def follow(heading: str, accepts_loss: bool = False) -> str:
    """Returns the output of the section's last block."""
    scripts = blocks(heading, "sh")
    if accepts_loss:
        scripts = [re.sub(r"(?m)^conclave import .*", r"\g<0> --accept-loss", script) for script in scripts]
    return [await shell(script) for script in scripts][-1]
