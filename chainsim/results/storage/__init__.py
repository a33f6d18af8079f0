"""The stored parts of a run: its folder, its chain, its checkpoints and its tables."""
