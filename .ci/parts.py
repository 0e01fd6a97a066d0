"""The parts of `.ci/run`, and the command of each step. Within a queue, earlier steps go first."""

import argparse
import os
import subprocess
import sys
import tomllib
from pathlib import Path
from shutil import which

from schedule import EXIT_LEFT_OUT, Queue, Schedule, Step

OPTIMISED_PROGRAM = "target/context/build/release/conclave"

LACKS_CONDA = None if which("micromamba") else "micromamba"
LACKS_APT = None if os.getuid() == 0 and which("apt-get") else "root and apt-get"


def cargo_tool(name: str, version: str, queue: Queue) -> Step:
    install = f".ci/conda {name} {name}={version}"
    if LACKS_CONDA:
        install = f"cargo install --debug --locked --root target/{name} {name}@{version}"
    return Step(f"install-{name}", queue, f"command -v {name} || {install}")


# In the queue of the build, so that no other work gets ahead of the build meanwhile.
NEXTEST = cargo_tool("cargo-nextest", "0.9.132", Queue.COMPUTE)
DENY = cargo_tool("cargo-deny", "0.19.0", Queue.TOOLS)
PROGRAMS = Step(
    "install-programs",
    Queue.TOOLS,
    """
        .ci/packages chromium coturn haproxy iproute2 libnginx-mod-stream lua-unbound nginx pebble prosody restic slapd
        .ci/converse
        .ci/axe
    """,
    lacks=LACKS_APT,
)

BUILD = Step("build", Queue.COMPUTE, ".ci/slow build", [NEXTEST])
OPTIMISED = Step("build-optimised", Queue.COMPUTE, ".ci/optimised")


def quick() -> list[Step]:
    shares_the_build = """
        cargo build --locked --bin conclave --color never 2>&1 | tee target/first.log
        if grep --quiet Compiling target/first.log; then
          echo "cargo run and cargo test use different features of these crates: see crates/testkit/Cargo.toml"
          exit 1
        fi
    """
    return [
        Step("quick", Queue.TESTS, "cargo test --workspace --locked --no-fail-fast", [BUILD]),
        Step("first-command", Queue.COMPUTE, shares_the_build, [BUILD]),
    ]


def context() -> list[Step]:
    """`cargo build` compiles nothing here, but writes the list of the program's sources."""
    return [Step("context", Queue.COMPUTE, "cargo build --locked --bin conclave; .ci/context check", [BUILD])]


def slow(part: str, *needs: Step, queue: Queue = Queue.TESTS) -> list[Step]:
    """The tests of a profile of `.config/nextest.toml`."""
    return [
        Step(part, queue, f".ci/slow run {part}", [BUILD, *needs]),
        Step(f"{part}-timed", Queue.ALONE, f".ci/slow run {part} --timed", [BUILD, *needs]),
    ]


def lints() -> list[Step]:
    # `--all-targets` skips the test programs with `test = false`.
    clippy = """
        cargo clippy --workspace --all-targets --locked -- -D warnings
        cargo clippy --workspace --test slow --locked -- -D warnings
    """

    # With the variables that `cargo clippy` sets, `cargo doc` reuses its work, and does not check our crates again.
    docs = """
        RUSTC_WORKSPACE_WRAPPER=$(rustc --print sysroot)/bin/clippy-driver \
          CLIPPY_ARGS=-D__CLIPPY_HACKERY__warnings__CLIPPY_HACKERY__ \
          RUSTDOCFLAGS="-D warnings" cargo doc --workspace --no-deps --locked
        cargo test --workspace --doc --locked
    """

    # While rustfmt runs, the quick tier gets past the lock of the build directory, which clippy then holds for minutes.
    return [
        Step("format", Queue.COMPUTE, "cargo fmt --all --check"),
        Step("clippy", Queue.COMPUTE, clippy),
        Step("docs", Queue.COMPUTE, docs),
        Step("linters", Queue.TOOLS, ".ci/lint", lacks=LACKS_CONDA),
        Step("ci-scripts", Queue.TOOLS, ".ci/repeat-check; python3 -B .ci/schedule_test.py"),
        Step("licences", Queue.TOOLS, "cargo deny check licenses bans sources", [DENY]),
    ]


def upgrades() -> list[Step]:
    """`chaos` knows the previous release, and prints the path of its program."""
    released = Step("build-released", Queue.COMPUTE, "target/debug/chaos build", [BUILD])
    needs = [OPTIMISED, released]
    old = '"$(target/debug/chaos build)"'

    roll = f"target/debug/chaos upgrade --program {OPTIMISED_PROGRAM} --dir target/chaos/upgrade"
    fates = f"target/debug/chaos operate --seed 20002 --old {old} --program {OPTIMISED_PROGRAM} --dir target/chaos/upgrade"
    older_peers = f"""unshare --map-root-user --net sh -c 'ip link set lo up; .ci/older-peers "$@"' - {old} {OPTIMISED_PROGRAM}"""
    return [
        Step("upgrade-scenarios", Queue.LIGHT_TESTS, f"{roll} --only-scenarios", needs),
        Step("upgrade-timed", Queue.ALONE, f"{roll} --no-scenarios", needs),
        Step("upgrade-fates", Queue.LIGHT_TESTS, fates, needs),
        Step("older-peers", Queue.LIGHT_TESTS, older_peers, [PROGRAMS, *needs]),
        Step("interfaces", Queue.LIGHT_TESTS, f".ci/interfaces {old} {OPTIMISED_PROGRAM}", needs),
    ]


def peers() -> list[Step]:
    install = Step("install-peers", Queue.TOOLS, ".ci/peers --install")
    return [Step("peers", Queue.TESTS, f".ci/peers --conclave {OPTIMISED_PROGRAM}", [install, BUILD, OPTIMISED], LACKS_APT)]


def site() -> list[Step]:
    """Its graphical clients can starve the nodes of a test beside them."""
    install = Step("install-site", Queue.TOOLS, ".ci/site --install")
    return [Step("site", Queue.TESTS, f".ci/site {OPTIMISED_PROGRAM}", [install, OPTIMISED], LACKS_APT)]


def deploy() -> list[Step]:
    install = Step("install-deploy", Queue.TOOLS, ".ci/deploy --install")
    return [Step("deploy", Queue.TESTS, ".ci/deploy", [install, BUILD, OPTIMISED], LACKS_APT or LACKS_CONDA)]


def assertions() -> list[Step]:
    """One build has the libraries' own assertions. Its tests get a fresh seed, and play every election."""
    builds = """
        .ci/asserting-cargo build --workspace --all-targets --locked
        .ci/slow --assertions build
    """
    build = Step("build-assertions", Queue.COMPUTE, builds, [NEXTEST])

    quick_tier = "PROPTEST_RNG_SEED=$FRESH_SEED .ci/asserting-cargo test --workspace --locked --no-fail-fast"
    raft = "PROPTEST_RNG_SEED=$FRESH_SEED CONCLAVE_EVERY_RUN=1 .ci/slow --assertions run raft"
    return [
        Step("assertions-quick", Queue.TESTS, quick_tier, [build]),
        Step("assertions-raft", Queue.TESTS, raft, [build]),
        Step("assertions-raft-timed", Queue.ALONE, f"{raft} --timed", [build]),
    ]


def wasm() -> list[Step]:
    """The pure crates need no operating system. `--release` compiles them as packages do, without the planted bugs."""
    target = "wasm32-unknown-unknown"
    crates = "-p conclave-xmpp -p conclave-muc -p conclave-accounts -p conclave-meta -p conclave-cluster"
    check = f"check --release --locked --target {target} --target-dir target/wasm/build {crates}"

    library = subprocess.check_output(["rustc", "--print", "target-libdir", "--target", target], text=True)
    if Path(library.strip()).is_dir():
        return [Step("wasm", Queue.COMPUTE, f"cargo {check}")]

    # Without rustup, this is the newest Rust that has the target.
    install = Step("install-wasm", Queue.TOOLS, f".ci/conda wasm/rust rust=1.96.0 rust-std-{target}=1.96.0")
    cargo = "RUSTC=$PWD/target/wasm/rust/bin/rustc target/wasm/rust/bin/cargo"
    return [Step("wasm", Queue.COMPUTE, f"{cargo} {check} --ignore-rust-version", [install], LACKS_CONDA)]


def advisories() -> list[Step]:
    check = f"""
        if ! GIT_TERMINAL_PROMPT=0 timeout 20 git ls-remote https://github.com/RustSec/advisory-db HEAD; then
          echo "LEFT OUT: advisories, because their database cannot be reached"
          exit {EXIT_LEFT_OUT}
        fi
        cargo deny --locked check advisories
    """
    return [Step("advisories", Queue.TOOLS, check, [DENY])]


DEFAULT = {
    "quick": quick(),
    "context": context(),
    "faults": slow("faults"),
    "raft": slow("raft"),
    "features": slow("features"),
    "lints": lints(),
}

# The builds that tests wait for come first. The simulation comes last, and fills the cores beside the remaining tests.
FULL = {
    "planted": slow("planted"),
    "cluster": slow("cluster", PROGRAMS),
    "rest": slow("rest", PROGRAMS),
    "upgrades": upgrades(),
    "peers": peers(),
    "site": site(),
    "deploy": deploy(),
    "assertions": assertions(),
    "simulation": slow("simulation", queue=Queue.COMPUTE),
    "wasm": wasm(),
    "advisories": advisories(),
}


def main() -> None:
    parts = DEFAULT | FULL
    profiles = tomllib.loads(Path(".config/nextest.toml").read_text())["profile"]
    if forgotten := profiles.keys() - {"default", *parts}:
        sys.exit(f"no part of .ci/parts.py runs the tests of these profiles: {', '.join(forgotten)}")

    parser = argparse.ArgumentParser(prog=".ci/run", description=f"Runs the parts {', '.join(DEFAULT)}.")
    parser.add_argument("--full", action="store_true", help=f"run the other parts instead: {', '.join(FULL)}")
    parser.add_argument("parts", nargs="*", metavar="PART", help="run only these parts")
    arguments = parser.parse_args()
    if unknown := set(arguments.parts) - parts.keys():
        parser.error(f"there is no part {', '.join(unknown)}; the parts are {', '.join(parts)}")

    chosen = arguments.parts or (FULL if arguments.full else DEFAULT)
    schedule = Schedule([step for part in chosen for step in parts[part]])
    schedule.run()

    if failed := [part for part in chosen if schedule.has_failed(parts[part])]:
        sys.exit(f"FAILED. To run only the failed parts: .ci/run {' '.join(failed)}")
    print("passed")


if __name__ == "__main__":
    main()
