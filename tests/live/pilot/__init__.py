"""A pilot network on loopback, and a state machine that operates it by the guides.

It has no tests: ``make acceptance AREA=operators`` lets Hypothesis drive it on real nodes.
"""
