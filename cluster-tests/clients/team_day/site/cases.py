"""Each case begins with three empty machines. All clients but the witness are at the first one when it fails."""

import shutil
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from peers.lab import ROOT

from ..dino import Dino
from ..gajim import Gajim
from ..meeting import Meeting
from ..waiting import until
from .internet import OWN_ADDRESS, certificates_issued
from .later import later
from .mistakes import DATA, fails, mistakes
from .page import code_blocks
from .spam import spam
from .team_site import ROOM, Site, enter
from .web_chat import WebChat, Witness

CLIENT_PORTS = 443, 5222, 5223

# Parts of the three commands of docs/operations/drill.md that the case `drill` runs.
DRILLS = "examples/drills", "--live\n", "--kill"

Outage = Callable[[Site, Meeting], None]


def manual(site: Site) -> None:
    ada = enter(site.found())
    bob = site.invite(WebChat, "bob")
    talk = Meeting(ROOM, [ada], bob)
    talk.take_turns()
    print("  two people talk on one machine")

    grow_under_talk(site, talk)
    assert ada.connections == bob.connections == 1, "the growth broke a connection"

    witness = site.invite(Witness, "witness")
    meeting = Meeting(ROOM, [ada, bob], witness)
    survive(power, site, meeting, witness)

    assert not ada.leaves + bob.leaves, f"ada saw {ada.leaves} leave, and bob {bob.leaves}"
    for reader in ada, bob:
        shown = reader.decrypted(ROOM)
        assert sorted(shown) == sorted(talk.speakers | meeting.speakers), f"{reader} shows {shown}"

    replace_first_disk(site)
    meeting.take_turns()

    assert certificates_issued() == 1, f"the site took {certificates_issued()} certificates"
    assert not site.page.unused, f"the test has not run these commands of the page: {site.page.unused}"


def grow_under_talk(site: Site, talk: Meeting) -> None:
    began = time.monotonic()
    with ThreadPoolExecutor() as pool:
        growth = pool.submit(site.grow)
        while not growth.done():
            talk.take_turns()
        growth.result()

    for machine in site.machines:
        machine.run("systemctl is-active coturn")
    print(f"  the site has grown to three in {time.monotonic() - began:.0f} s, after {len(talk.speakers)} lines")


def replace_first_disk(site: Site) -> None:
    """The machine keeps its settings, in which it is the only seed."""
    first = site.first
    shutil.rmtree(f"{first.root}{DATA}")
    first.boot()

    def waits() -> bool:
        status = first.attempt("conclave cluster status")
        return "waits for a member of the cluster" in status.stdout

    until("the wiped node waits for its former cluster", waits)
    fails(first, site.installation(), "--join")
    assert waits() and not any(map(first.listens, CLIENT_PORTS)), "the wiped machine has founded a cluster"

    site.join(first, site.second)
    site.second.run("conclave cluster wait")
    until("the first machine takes clients", lambda: all(map(first.listens, CLIENT_PORTS)))
    print("  the wiped machine has founded nothing, and has joined again")


def drill(site: Site) -> None:
    """Runs the commands of docs/operations/drill.md, whose clients find the machines by DNS."""
    site.first.run(site.installation())
    page = (ROOT / "docs/operations/drill.md").read_text()
    examples, talk, kills = (next(block for block in code_blocks(page) if part in block) for part in DRILLS)

    fails(site.first, talk, "survives no failure")

    site.grow()
    # A new node starts before its relay, so it can have an alarm until its next probe.
    until("no node has an alarm", lambda: site.second.run("conclave cluster wait").strip() == "healthy")
    assert "talk: passed" in site.first.run(talk)

    printed = site.second.run(f"{kills.strip()} --yes")
    assert printed.count("resumed within") == 3 and "4 passed, 0 failed" in printed, printed
    assert "drill" not in site.first.run("conclave user list; conclave room list; conclave trash list")
    print("  each machine has gone down under a live drill")

    site.third.run(examples)
    print("  the package's examples pass")


def with_apps(outage: Outage, site: Site) -> None:
    ada = site.found()
    site.grow()

    victims = [enter(ada), site.invite(Gajim, "gajim"), site.invite(Dino, "dino")]
    witness = site.invite(Witness, "witness")
    survive(outage, site, Meeting(ROOM, victims, witness), witness)


def survive(outage: Outage, site: Site, meeting: Meeting, witness: Witness) -> None:
    site.names.outlast_caches()
    meeting.take_turns()
    elsewhere = site.second.run(f"ss --no-header --tcp state established dst {OWN_ADDRESS}")
    assert not elsewhere, f"the outage would miss these clients: {elsewhere}"

    began = time.monotonic()
    outage(site, meeting)
    until("the witness is online", witness.is_online)
    meeting.await_return(began)

    meeting.end(witness.leaves)
    assert witness.sessions == 1, "the witness lost its session, and could have missed a leave"


def roll(site: Site, _: Meeting) -> None:
    site.second.run("conclave cluster roll --run 'ssh {host} systemctl restart conclave'")


def kill(site: Site, _: Meeting) -> None:
    site.first.run("systemctl kill --signal=KILL conclave")


def cut(site: Site, _: Meeting) -> None:
    site.first.cut("private")
    until("the first machine refuses clients", lambda: not any(map(site.first.listens, CLIENT_PORTS)))
    assert site.first.listens(80) and site.first.listens(8443), "the first machine refuses the CA or the admin"


def power(site: Site, meeting: Meeting) -> None:
    site.first.cut_power()
    # The clients have not noticed yet, and write into their dead connections.
    for client in meeting.victims:
        meeting.say(client)


CASES: dict[str, Callable[[Site], None]] = {"manual": manual, "mistakes": mistakes, "later": later, "spam": spam}
CASES |= {"drill": drill}
CASES |= {outage.__name__: partial(with_apps, outage) for outage in (roll, kill, cut, power)}
