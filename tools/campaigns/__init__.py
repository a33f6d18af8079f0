"""``chainsim mutants``: measures how quickly exploring finds the bugs of ``tests.mutants``."""
