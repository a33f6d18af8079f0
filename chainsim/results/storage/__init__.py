"""Where the parts of a run are kept: its folder, its chain and its checkpoints."""
