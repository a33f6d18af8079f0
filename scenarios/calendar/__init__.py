"""A scenario's calendar: business days, weekends and opening hours, and their virtual times."""
