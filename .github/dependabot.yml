# The XMPP clients of cluster-tests/clients are left out: their page describes the pinned versions, and CI does not run them.
version: 2
updates:
  - package-ecosystem: cargo
    directory: /
    schedule:
      interval: weekly
    # CI takes most of an hour, so small updates share one pull request.
    groups:
      crates:
        update-types: [minor, patch]

  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
    groups:
      actions:
        patterns: ["*"]

  - package-ecosystem: npm
    directories: [/.ci/javascript-tools, /crates/server/tests/slow/oidc]
    schedule:
      interval: monthly
    groups:
      javascript:
        patterns: ["*"]

  - package-ecosystem: pip
    directory: /deploy
    schedule:
      interval: monthly
    groups:
      python:
        patterns: ["*"]
