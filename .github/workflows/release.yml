name: Release

on:
  push:
    tags: ["v[0-9]*"]
  # These only build. They show before a release that the optimised program works and keeps its size limit.
  schedule:
    - cron: "23 4 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  tests:
    if: github.event_name == 'push'
    uses: ./.github/workflows/ci.yml
    with:
      full: true

  # The manual's first command, which compiles the program inside the image.
  trial:
    runs-on: ubuntu-24.04
    timeout-minutes: 75
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: docker compose --project-directory deploy up --wait

  build:
    strategy:
      matrix:
        # Each architecture builds for itself, so that the checks can run its program.
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 150
    container:
      image: rust:1.100-bookworm
      # The check of the image mounts it.
      options: --privileged
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: The tag names the version of Cargo.toml
        if: github.event_name == 'push'
        run: test "$GITHUB_REF_NAME" = "v$(deploy/release version)"
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: .ci/deploy-tools && cargo install --locked cargo-deb@3.8.0 && rustup component add llvm-tools
      - run: PATH=$PWD/target/tools/bin:$PATH deploy/release build
        env:
          REVISION: ${{ github.sha }}
          SOURCE_URL: ${{ github.server_url }}/${{ github.repository }}
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.runner }}
          path: target/artifacts

  publish:
    if: github.event_name == 'push'
    needs: [tests, trial, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          path: target/artifacts
          merge-multiple: true
      - run: deploy/release bundle
      - name: Push the image
        if: vars.IMAGE
        env:
          IMAGE: ${{ vars.IMAGE }}
          REGISTRY_USER: ${{ vars.REGISTRY_USER || github.actor }}
          REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD }}
        run: |
          buildah login --username "$REGISTRY_USER" --password-stdin "${IMAGE%%/*}" <<<"$REGISTRY_PASSWORD"
          deploy/release push "docker://$IMAGE:${GITHUB_REF_NAME#v}"
      - run: gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes target/artifacts/*
        env:
          GH_TOKEN: ${{ github.token }}
