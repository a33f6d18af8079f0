"""What happened in a run: its history of faults, leaders and members, and its highlights."""
