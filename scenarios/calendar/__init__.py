"""Business days, weekends and opening hours, and their virtual times."""
