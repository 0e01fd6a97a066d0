# The checks that take too long for each commit, or whose result can change without a commit.
name: Weekly

on:
  schedule:
    - cron: "41 3 * * 0"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  full:
    uses: ./.github/workflows/ci.yml
    with:
      full: true

  soak:
    name: ${{ matrix.name }}
    strategy:
      fail-fast: false
      matrix:
        include:
          - name: outages
            command: >-
              cargo build --locked --release --bin conclave &&
              target/debug/chaos soak --outage --runs 33 --for 1h --abreast 3 --program target/release/conclave
          - name: operator
            command: >-
              cargo build --locked --release --bin conclave &&
              target/debug/chaos operate --runs 100 --abreast 3 --program target/release/conclave
          - name: fates
            command: >-
              cargo build --locked --release --bin conclave &&
              target/debug/chaos operate --seed 20000 --runs 100 --abreast 3 --program target/release/conclave
          - name: simulation
            command: target/debug/chaos simulate --for 10m --seed "$GITHUB_RUN_ID"
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: cargo build --workspace --bins --locked
      - run: ${{ matrix.command }}
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: ${{ matrix.name }}
          path: target/chaos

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
