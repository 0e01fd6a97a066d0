"""Real clients in the rooms of real peers, while the gateway is killed."""
