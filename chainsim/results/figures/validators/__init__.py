"""The validators of a run: their membership, and the coalitions that they can form."""
