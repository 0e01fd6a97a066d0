# The checks that take too long for each commit, or whose result can change without a commit.
name: Weekly

on:
  schedule:
    - cron: "41 3 * * 0"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  chaos:
    name: ${{ matrix.name }}
    strategy:
      fail-fast: false
      matrix:
        include:
          - name: judge-proofs
            command: .ci/judge-proofs target/debug/chaos
          - name: every-run
            command: >-
              CONCLAVE_EVERY_RUN=1 cargo test --workspace --locked --test slow --
              --test-threads 1 planted::runs_find processes::scenarios::
          - name: elections
            command: CONCLAVE_EVERY_RUN=1 cargo test --workspace --locked --lib consensus::elections
          - name: outages
            command: >-
              cargo build --locked --release --bin conclave &&
              target/debug/chaos soak --outage --runs 33 --for 1h --abreast 3 --program target/release/conclave
          - name: operator
            command: >-
              cargo build --locked --release --bin conclave &&
              target/debug/chaos operate --runs 100 --abreast 3 --program target/release/conclave
          - name: upgrade
            command: target/debug/chaos upgrade
          - name: upgrade-from-0.12.0
            command: target/debug/chaos upgrade --from 0381c844
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
          # `chaos upgrade` builds the last release from the history.
          fetch-depth: 0
      - run: cargo build --workspace --bins --locked
      - run: ${{ matrix.command }}
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: ${{ matrix.name }}
          path: target/chaos

  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      # Not pinned, because an old version may be unable to read new advisories.
      - run: micromamba create -y -q -p "$PWD/target/deny" -c conda-forge cargo-deny
      - run: target/deny/bin/cargo-deny --locked check advisories

  oldest-rust:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Build with the Rust that Cargo.toml and the README name
        run: |
          oldest=$(sed -n 's/^rust-version = "\(.*\)"$/\1/p' Cargo.toml)
          grep -F "Rust $oldest or newer" README.md || { echo "README.md does not name Rust $oldest"; exit 1; }
          rustup toolchain install "$oldest" --profile minimal
          cargo "+$oldest" build --workspace --all-targets --locked

  fresh-seeds:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    env:
      # The log of each step shows it. Set the same value to replay a failure.
      PROPTEST_RNG_SEED: ${{ github.run_id }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: cargo test --workspace --locked --no-fail-fast
      - run: cargo run --locked --package cluster-tests --bin chaos -- simulate --for 10m --seed "$PROPTEST_RNG_SEED"

  # With these, openraft also validates its state at each access.
  assertions-of-libraries:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: |
          checks=(--config 'profile.dev.package."*".debug-assertions=true' --config 'profile.dev.package."*".overflow-checks=true')
          cargo test "${checks[@]}" --workspace --locked --no-fail-fast
          cargo test "${checks[@]}" --package conclave-raft --locked --test slow -- --test-threads 2

  fuzz:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: cargo install --locked cargo-fuzz
      - run: crates/fuzz/run
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: fuzz
          path: crates/fuzz/artifacts
