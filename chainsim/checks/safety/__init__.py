"""Safety properties of consensus, of the chain and of the results that clients receive."""
