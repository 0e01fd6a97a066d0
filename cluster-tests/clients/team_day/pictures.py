"""python -m team_day.pictures PROGRAM DIR RESULTS SENDER

SENDER is `gajim` or `converse`. The other arguments are those of the day.
"""

import sys
from contextlib import ExitStack
from pathlib import Path

from .client import Client
from .cluster import DOOMED_NODE, Cluster
from .converse import Converse
from .gajim import Gajim
from .steps import OFFICE, convert
from .team import Devices, assert_no_error, await_room
from .waiting import until

# No theme and no avatar has this colour.
COLOUR = "rgb(255,0,255)"
SHOWN_PIXELS_MIN = 10_000  # of that colour; a preview has several times as many


def draw(picture: Path, caption: str) -> None:
    """The colour fills the lower half, so a truncated file fails. Noise in the upper half makes the file as large as a photo."""
    noise = ["-size", "800x300", "xc:gray", "+noise", "Random"]
    text = ["-gravity", "south", "-font", "DejaVu-Sans", "-pointsize", "80", "-annotate", "+0+100", caption]
    convert(*noise, f"xc:{COLOUR}", "-append", *text, f"png24:{picture}")


def shows_picture(devices: Devices, client: Client) -> bool:
    mask = ["-alpha", "off", "-fuzz", "5%", "-fill", "black", "+opaque", COLOUR, "-fill", "white", "-opaque", COLOUR]
    return float(convert(str(devices.photograph(client)), *mask, "-format", "%[fx:mean*w*h]", "info:")) >= SHOWN_PIXELS_MIN


def await_picture(devices: Devices, client: Client) -> None:
    until(f"{client} shows the picture", lambda: shows_picture(devices, client))
    assert_no_error(client)


def meet(owner: Client, guest: Client) -> None:
    owner.start()
    guest.start()
    owner.make_group(OFFICE)
    await_room(owner, OFFICE)
    owner.invite(OFFICE, guest.jid)
    guest.accept_invitation(OFFICE)
    await_room(guest, OFFICE)


def pass_picture(devices: Devices, sender: Gajim | Converse, viewer: Client) -> None:
    for client in sender, viewer:
        assert not shows_picture(devices, client), f"{client} shows the colour without the picture"
    # A viewer that is online would download the picture before the kill.
    viewer.quit()

    devices.step = "01-sent"
    picture = sender.device.home / "our picture.png"
    draw(picture, f"from {sender}")
    sender.open_chat(OFFICE)
    sender.send_file(picture)
    await_picture(devices, sender)
    until(f"the room has reflected the picture of {sender}", lambda: sender.has_reflected_file(OFFICE))

    devices.step = "02-after-the-kill"
    devices.cluster.kill_node()
    viewer.start()
    await_room(viewer, OFFICE)
    viewer.open_chat(OFFICE)
    await_picture(devices, viewer)
    print(f"{viewer} shows the picture that {sender} has uploaded to the killed node")


def main(program: str, directory: str, results: str, sender: str) -> None:
    with ExitStack() as cleanup:
        cluster = Cluster(Path(program), Path(directory) / "cluster", cleanup)
        # Files use the same port of a node as Converse.
        cluster.set("files_url", f"https://localhost:{cluster.entrance(DOOMED_NODE, Converse)}/files")
        devices = Devices(cluster, Path(directory), Path(results), cleanup)
        gajim, converse = devices.account(Gajim, DOOMED_NODE), devices.account(Converse, DOOMED_NODE)
        try:
            meet(gajim, converse)
            if sender == gajim.user:
                pass_picture(devices, gajim, converse)
            else:
                pass_picture(devices, converse, gajim)
        finally:
            devices.photograph(gajim)
            devices.photograph(converse)


main(*sys.argv[1:])
