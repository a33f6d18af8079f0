"""Words the failure of a test, and saves its run for a replay."""
