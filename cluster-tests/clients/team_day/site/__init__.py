"""Follows docs/guide/team.md on machines with systemd, DNS and a CA. The script `team-site` starts it."""
