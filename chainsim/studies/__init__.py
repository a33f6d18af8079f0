"""Questions that take many runs: stress tests, attack tests and planning."""
