"""Prosody or ejabberd with Debian's user and paths, which the commands of the manual assume."""

import asyncio
import os
import shutil
from functools import partial
from pathlib import Path

from ... import certificates
from ...lab import (
    WAIT_SECONDS_MAX,
    call,
    listening,
    spawn,
    until,
    write,
    write_settings,
)
from ...network import PEER
from . import manual
from .people import DOMAIN

OWN_PASSWORDS = {"prosody": 'authentication = "internal_hashed"', "ejabberd": "auth_password_format: scram"}

# Debian has it for modules that are not part of Prosody.
PROSODY_MODULES = Path("/usr/local/lib/prosody/modules")


class OldServer:
    def __init__(self, name: str, logins: dict[str, str] = OWN_PASSWORDS) -> None:
        self.name = name
        # Only this case sees the mounts, so the machine's own files stay as they are.
        directories = [f"{parent}/{name}" for parent in ("/etc", "/var/lib", "/var/log")]
        for directory in directories:
            call("mount", "-t", "tmpfs", "-o", "mode=750", "tmpfs", directory)
        certificates.issue("peer", [DOMAIN])
        call("cp", "peer.pem", "peer.key", f"/etc/{name}")
        if name == "prosody":
            (settings,) = manual.blocks(name, "lua")
            shutil.copy(write_settings("old-prosody.cfg.lua", manual=settings, logins=logins[name]), "/etc/prosody/prosody.cfg.lua")
            PROSODY_MODULES.mkdir(parents=True, exist_ok=True)
            call("mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", PROSODY_MODULES)
            Path("/etc/prosody/certs").mkdir()
            self.command = ["setpriv", "--reuid=prosody", "--regid=prosody", "--clear-groups", "prosody", "-F"]
        else:
            (settings,) = manual.blocks(name, "yaml")
            shutil.copy(write_settings("old-ejabberd.yml", manual=settings, logins=logins[name]), "/etc/ejabberd/ejabberd.yml")
            write("/etc/ejabberd/inetrc", "")
            # Schedulers that spin would take the CPU from the nodes.
            os.environ["ERL_OPTIONS"] = "+sbwt none +sbwtdcpu none +sbwtdio none"
            self.command = ["ejabberdctl", "foreground"]
        call("chown", "-R", f"{name}:", *directories)

    async def start(self) -> None:
        self.process = spawn(self.name, *self.command)
        await until(f"{self.name} to listen", partial(listening, PEER, 5222))

    async def stop(self) -> None:
        if self.name == "prosody":
            self.process.terminate()
        else:
            await manual.shell("ejabberdctl stop")
        await asyncio.to_thread(self.process.wait, WAIT_SECONDS_MAX)
