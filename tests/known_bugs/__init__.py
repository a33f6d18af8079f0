"""Model-written protocols with known bugs, on which the search is developed.

``make acceptance AREA=known-bugs`` shows whether a change of the search loses any of them. That is
no score, since the search is tuned on them. ``tests/unit/known_bugs/`` proves each bug with a
scripted schedule.
"""

from tests.known_bugs import basic_hotstuff, paxos, pbft, qbft, simplex, tendermint, vr

PROTOCOLS = (qbft, simplex, vr, paxos, pbft, basic_hotstuff, tendermint)
CORRECT = tuple(protocol.CORRECT for protocol in PROTOCOLS)
FLAWED = tuple(flawed for protocol in PROTOCOLS for flawed in protocol.FLAWED)


def name_of(node_class: type) -> str:
    """The value of ``consensus.protocol`` that selects a class."""
    return f"{node_class.__module__}:{node_class.__name__}"
