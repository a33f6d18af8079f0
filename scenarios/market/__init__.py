"""The market with which a scenario begins: its ``[genesis]`` table, and what follows from that."""
