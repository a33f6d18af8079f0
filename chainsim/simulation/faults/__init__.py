"""Fault injection: schedules the faults of a scenario and applies them to hosts and network."""
