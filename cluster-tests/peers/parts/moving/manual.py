"""The settings and commands of docs/moving-in.md."""

import asyncio

from ... import manual
from ...lab import call


def blocks(heading: str, language: str) -> list[str]:
    return manual.blocks("moving-in.md", heading, language)


async def shell(script: str) -> str:
    return await asyncio.to_thread(call, "bash", "-ec", script)


async def follow(heading: str) -> str:
    """Returns the output of the section's last block."""
    return [await shell(script) for script in blocks(heading, "sh")][-1]
