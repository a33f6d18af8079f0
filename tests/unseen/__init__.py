"""Protocols with known bugs, on which ``make acceptance AREA=unseen`` scores the search.

They are model-written, by authors who had not seen the search. The score is a forecast only while
nobody develops the search on them: do not study why a bug is missed. If you must, replace its
protocol with a new one. ``tests/unit/unseen/`` proves each bug with a scripted schedule.
"""

from tests.unseen import algorand, rabia, raft

PROTOCOLS = (algorand, raft, rabia)
CORRECT = tuple(protocol.CORRECT for protocol in PROTOCOLS)
FLAWED = tuple(flawed for protocol in PROTOCOLS for flawed in protocol.FLAWED)
