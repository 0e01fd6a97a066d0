"""All cases, by name."""

from collections.abc import Callable, Coroutine
from functools import partial

from . import judge_test
from .faults import FAULTS
from .lab import Lab
from .parts import (
    absent,
    components,
    dev,
    domains,
    excepted,
    federation,
    interrupted,
    proxied,
    scenarios,
    size,
    spam,
    traffic,
)
from .parts.bridge import pictures
from .parts.losses import cases as losses
from .parts.losses import judge_test as losses_judge_test
from .parts.moving import backports, directory, move, rights
from .parts.programs import senders
from .servers import SERVERS
from .sites import SETUPS

CASES: dict[str, Callable[[Lab], Coroutine[None, None, None]]] = {
    "judge/traffic": judge_test.run,
    "judge/losses": losses_judge_test.run,
    "dev": dev.run,
    "components": components.run,
    "haproxy": proxied.run,
    "slidge": pictures.run,
    **{f"programs/{name}": partial(senders.run, program) for name, program in senders.PROGRAMS.items()},
    **{f"sample/{setup}": partial(interrupted.sample, setup) for setup in SETUPS},
    **{f"spec/{setup}": partial(scenarios.run, setup) for setup in SETUPS},
    **{f"excepted/{setup}": partial(excepted.run, setup) for setup in SETUPS},
    **{f"killed/{role}/{setup}": partial(interrupted.run, setup, role) for role in ("gateway", "home") for setup in SETUPS},
    **{f"s2s/{name}/{server}": partial(case, server) for name, case in federation.CASES.items() for server in SERVERS},
    **{f"traffic/{fault}/{setup}": partial(traffic.run, setup, fault) for fault in FAULTS for setup in SETUPS},
    **{f"losses/{name}": case for name, case in losses.CASES.items()},
    **{f"moving/{server}": partial(move.run, server) for server in SERVERS},
    **{f"moving/backports/{server}": partial(backports.run, server) for server in SERVERS},
    **{f"moving/ldap/{server}": partial(directory.run, server) for server in SERVERS},
    **{f"moving/rights/{server}": partial(rights.run, server) for server in SERVERS},
    **{f"absent/{setup}": partial(absent.run, setup) for setup in SETUPS if setup.server == "prosody"},
    **{f"domains/apart/{server}": partial(domains.apart, server) for server in SERVERS},
    **{f"domains/spec/{server}": partial(domains.scenarios, server) for server in SERVERS},
    "domains/validated": domains.validated,
    **{f"size/{server}": partial(size.run, server) for server in SERVERS},
    **{f"spam/{setup}": partial(spam.run, setup) for setup in SETUPS},
}

# What `.ci/run --full` has time for.
SELECTION = ["sample/ejabberd-s2s", "sample/prosody-component", "moving", "dev", "components"]
SELECTION += ["haproxy", "judge", "spam/prosody-s2s", "spam/ejabberd-component", "programs", "s2s/remote-talk", "absent"]
SELECTION += ["domains/apart", "domains/validated"]
