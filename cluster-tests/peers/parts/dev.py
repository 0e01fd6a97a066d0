"""`conclave dev --behind prosody`, as root and as an ordinary user."""

import asyncio
import json
import os
import shutil
import signal
import subprocess
from pathlib import Path
from tempfile import TemporaryDirectory

from ..lab import WAIT_SECONDS_MAX, Lab, call, spawn, until
from ..sites import PING_SECONDS_MAX
from ..xmpp import Client

ARGUMENTS = ["dev", "--behind", "prosody", "--user", "Ann.Lee:password", "--dir"]
ROOM = "garden@conference.localhost"


def says_that_prosody_is_missing(program: str, directory: Path) -> None:
    done = subprocess.run([program, *ARGUMENTS, directory], env={"PATH": "/none"}, capture_output=True, text=True, check=False)
    assert done.returncode == 1 and "apt-get install prosody" in done.stderr, done


async def keeps_a_seat(program: str, directory: Path) -> None:
    client = await Client.log_in("127.0.0.1", "ann.lee@localhost/desk")
    await client.join(ROOM, "ann")
    gateway = json.loads(call(program, "cluster", "status", "--json", "--dir", directory / "node1"))["gateway"]
    os.kill(json.loads((directory / "nodes.json").read_text())[gateway - 1]["pid"], signal.SIGKILL)
    await until("the next gateway", lambda: client.pings(f"{ROOM}/ann", PING_SECONDS_MAX))
    client.say(ROOM, "still here")
    await client.hear("still here")


async def serves(program: str, directory: Path, user: str, end: signal.Signals) -> None:
    dev = spawn(user, "setpriv", f"--reuid={user}", "--regid=nogroup", "--clear-groups", program, *ARGUMENTS, directory)
    printed = Path(f"{user}.log").read_text
    await until("the banner", lambda: "Ctrl-C" in printed() or dev.poll() is not None)
    assert "Prosody serves localhost on 127.0.0.1:5222" in printed(), printed()
    tls = ["-starttls", "xmpp", "-xmpphost", "localhost", "-verify_return_error", "-CAfile", f"{directory}/ca.pem"]
    call("openssl", "s_client", "-connect", "127.0.0.1:5222", *tls)
    await keeps_a_seat(program, directory)
    dev.send_signal(end)
    assert await asyncio.to_thread(dev.wait, WAIT_SECONDS_MAX) == (-end if end == signal.SIGKILL else 0)
    await until("Prosody and the nodes to exit", lambda: str(directory) not in call("ps", "-eww", "-o", "args"))


async def run(lab: Lab) -> None:
    # An ordinary user may have no way to the program or to the results.
    with TemporaryDirectory() as shared:
        shutil.chown(shared, "nobody")
        program = str(shutil.copy(lab.conclave, shared))
        says_that_prosody_is_missing(program, Path(shared, "missing"))
        for user, end in ("root", signal.SIGKILL), ("nobody", signal.SIGINT):
            await serves(program, Path(shared, user), user, end)
