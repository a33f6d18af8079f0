"""Safety properties of consensus, of the chain and of what clients are told."""
