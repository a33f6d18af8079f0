"""The market with which a scenario begins: what follows from its ``[genesis]`` table."""
