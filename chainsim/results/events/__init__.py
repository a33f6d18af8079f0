"""The events of a run: its history of faults, leaders and members, and its highlights."""
