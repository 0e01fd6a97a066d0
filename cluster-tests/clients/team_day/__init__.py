"""Five real clients play a team's day. `team-day` runs this package; `docs/testing.md` lists the steps."""
