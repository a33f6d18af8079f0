"""``chainsim goals``: compares the acceptance measurements with their targets."""
