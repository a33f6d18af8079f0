"""The periods in which the network served its clients, and why it didn't at other times."""
