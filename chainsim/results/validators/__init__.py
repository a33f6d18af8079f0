"""The validators and observers of a run: their membership, placement and final state."""
