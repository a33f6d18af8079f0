"""What is kept of a run: its folder, its chain, its checkpoints and the rows of its tables."""
