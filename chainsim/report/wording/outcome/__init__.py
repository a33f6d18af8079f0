"""Words the outcome of a run: its closing line, concerns, alarms and notes."""
