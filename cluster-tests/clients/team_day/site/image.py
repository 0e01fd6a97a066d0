"""The disk of a new machine: the host's /usr, a minimal /etc, SSH, and the files that the admin has copied to /root."""

import shutil
import tomllib
from pathlib import Path

from peers.lab import ROOT, call

from ..desktop import write
from .internet import RESOLVER

IMAGE = Path("/run/image")

CONVERSE = "/root/converse.tgz"
CA_FILE = "/etc/pebble-ca.pem"

FILES = {
    "etc/resolv.conf": RESOLVER,
    "etc/hosts": "127.0.0.1 localhost\n",
    "etc/passwd": "root::0:0::/root:/bin/sh\n",
    # Without this file, the first boot would enable all of the host's services.
    "etc/machine-id": "",
    "etc/systemd/journald.conf": "[Journal]\nForwardToConsole=yes\n",
    "etc/systemd/system/multi-user.target.d/ssh.conf": "[Unit]\nWants=dropbear.service\n",
    "etc/systemd/system/dropbear.service": "[Service]\nExecStart=/usr/sbin/dropbear -F -R -s\nConfigurationDirectory=dropbear\n",
    "root/.ssh/config": "StrictHostKeyChecking accept-new\n",
}


def create(program: Path) -> None:
    for path, text in FILES.items():
        write(IMAGE / path, text)
    for name in "bin", "lib", "lib64", "sbin":
        (IMAGE / name).symlink_to(f"usr/{name}")

    call("ssh-keygen", "-t", "ed25519", "-N", "", "-f", IMAGE / "root/.ssh/id_ed25519")
    add(IMAGE / "root/.ssh/id_ed25519.pub", "/root/.ssh/authorized_keys")

    add(Path("/etc/ssl/certs/ca-certificates.crt"), "/etc/ssl/certs/")
    add(Path("ca.pem"), CA_FILE)
    add(next(ROOT.glob("target/converse.js-*.tgz")), CONVERSE)
    add(Path(__file__).with_name("apt"), "/usr/bin/", "755")
    add_package(program, "/root/conclave_test.deb")


def add_package(program: Path, package: str) -> None:
    """The real package's script and its files from `deploy`. It lacks the generated manual pages."""
    add(program, f"{package}/files/usr/bin/conclave", "755")
    add(ROOT / "deploy/debian/scripts/postinst", f"{package}/")

    manifest = tomllib.loads((ROOT / "crates/server/Cargo.toml").read_text())
    for pattern, destination, mode in manifest["package"]["metadata"]["deb"]["assets"]:
        if pattern.startswith("../../deploy/"):
            for file in ROOT.glob(pattern.removeprefix("../../")):
                add(file, f"{package}/files/{destination}", mode)


def add(file: Path, destination: str, mode: str = "644") -> None:
    """A destination that ends in a slash is a directory."""
    path = IMAGE / destination.lstrip("/")
    if destination.endswith("/"):
        path /= file.name

    path.parent.mkdir(parents=True, exist_ok=True)
    shutil.copyfile(file, path)
    path.chmod(int(mode, 8))


def mount_copy(directory: Path) -> Path:
    """Returns the root of a disk whose changes stay in the directory."""
    root = directory / "root"
    root.mkdir(parents=True)

    for point, layers in (root, f"{IMAGE}"), (root / "usr", f"{IMAGE}/usr:/usr"):
        changes, work = directory / f"{point.name}-changes", directory / f"{point.name}-work"
        changes.mkdir()
        work.mkdir()
        call("mount", "-t", "overlay", "-o", f"lowerdir={layers},upperdir={changes},workdir={work}", "overlay", point)
    return root
