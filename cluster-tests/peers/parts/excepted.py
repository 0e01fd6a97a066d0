"""The scenarios of `exceptions.toml` must fail. Otherwise that file would drop tests that could run."""

import asyncio
import re
import shutil
from itertools import count
from pathlib import Path

from ..lab import Lab
from ..network import PEER
from ..scripts import Player, exceptions, scenarios
from ..servers import DOMAIN
from ..sites import Setup, Site
from ..xmpp import Client

# A failing scenario may wait for its timeout, so many play side by side, and the timeout is short.
ABREAST_MAX = 12
STEP_MS_MAX = 3000

# A peer sends some stanzas in any order. A scenario that passes only by chance remains an exception.
PASSES_MIN = 5

ACCOUNT = re.compile(r"(?i)\buser\d?(?=@localhost|</username>)")
COPIES = count()


async def with_own_accounts(script: Path) -> Path:
    """Copies a scenario. One that fails halfway leaves contacts, blocks or a password, which would fail the next."""
    suffix = f"-{next(COPIES)}"
    text = script.read_text()
    for account in set(ACCOUNT.findall(text.lower())):
        await Client.register(PEER, account + suffix, DOMAIN)

    copy = Path("excepted", script.parent.name, script.name)
    copy.parent.mkdir(parents=True, exist_ok=True)
    copy.write_text(ACCOUNT.sub(rf"\g<0>{suffix}", text))
    if script.with_suffix(".extra").exists():
        shutil.copy(script.with_suffix(".extra"), copy.parent)
    return copy


async def passes(player: Player, script: Path, places: asyncio.Semaphore) -> bool:
    async with places:
        for _ in range(PASSES_MIN):
            copy = await with_own_accounts(script)
            play = await player.start(copy)
            report, _ = await play.communicate()
            with copy.with_suffix(".log").open("ab") as log:
                log.write(report)

            assert play.returncode in (0, 1), report.decode()
            if play.returncode != 0:
                return False
            await player.await_empty_rooms([script])
    return True


async def all_fail(lab: Lab, site: Site, scripts: list[Path]) -> None:
    player = Player(lab, site, STEP_MS_MAX)
    places = asyncio.Semaphore(ABREAST_MAX)
    verdicts = await asyncio.gather(*(passes(player, script, places) for script in scripts))

    passing = [f"{script.parent.name}/{script.stem}" for script, passed in zip(scripts, verdicts, strict=True) if passed]
    print(f"{len(scripts) - len(passing)} of {len(scripts)} exceptions fail, as they should")
    assert not passing, f"these pass, so take them out of exceptions.toml: {' '.join(passing)}"


async def run(setup: Setup, lab: Lab) -> None:
    await all_fail(lab, await setup.start(lab), exceptions(setup, scenarios(lab)))
