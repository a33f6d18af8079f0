"""Lets a test act as a party (a bank, an investor or an authority) in its simulated cluster, with
the same interface that a party has on a network of real nodes."""
