"""Shows what a coalition of validators could do to a market; README.md shows the stages."""
