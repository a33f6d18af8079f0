"""The values that a replica keeps: known committees, observers, and its promises."""
