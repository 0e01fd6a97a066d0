"""Five real clients play a team's day. `team-day` runs this package; `../README.md` lists the steps."""
