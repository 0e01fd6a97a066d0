name: CI

on:
  push:
    branches: [main]
  pull_request:
  # A release waits for these checks of its own commit.
  workflow_call:
    inputs:
      full:
        description: Also run .ci/run --full
        type: boolean
        default: false

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  checks:
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ inputs.full && 180 || 45 }}
    container:
      # A fixed version, because a newer clippy has new warnings.
      image: rust:1.100-bookworm
      # The slow tier creates network namespaces, and the check of the image mounts it.
      options: --privileged
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
          # The upgrades build their releases from the history.
          fetch-depth: 0
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - name: Prepare the container
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          rustup component add clippy rustfmt
          rustup target add wasm32-unknown-unknown
          .ci/packages python3-venv
      - run: .ci/run
      - run: .ci/run --full
        if: inputs.full && !cancelled()
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: checks
          path: |
            target/ci
            target/chaos
            target/tmp/chaos
