"""Draws the fault ``send-message`` for the generated markets of ``sites.py``."""

import json

from scenarios.support.rng import Stream
from tests.properties.settlement_markets import Table

NO_BLOCK = {"hex": "00" * 32}
"""A digest that no block has."""


def crafted_message(draw: Stream, market: Table, minute: int) -> Table:
    """A message that some validators receive at ``minute``: a copy of an old one, a forgery, or
    one that a validator signs. That validator then counts as Byzantine."""
    ids = [validator["id"] for validator in market["validators"]]
    sender, *receivers = draw.sample(ids, draw.pick((2, len(ids))))
    slot = {"view": draw.pick((0, 0, 1)), "sequence": draw.between(1, 12)}
    vote = {"type": draw.pick(("prepare", "commit")), "sender": sender, "digest": NO_BLOCK} | slot
    fault = {"kind": "send-message", "to": receivers, "at": f"{minute}m"}
    keyless = (
        {"copy": f"commit of {sender}, epoch 0, view 0, sequence 1"},
        vote | {"sender": "outsider"},
        vote | {"signature": {"hex": "00"}},
    )
    # The network tolerates only one faulty validator, and a diverged one has taken that place.
    if draw.below(2) or any(other["kind"] == "diverge" for other in market["faults"]):
        return fault | {"message": json.dumps(draw.pick(keyless))}
    change = {"sender": sender, "view": slot["view"] + 1}
    if market["consensus"]["protocol"] == "pbft":
        change |= {"type": "view-change", "stable": 0, "checkpoints": [], "prepared": []}
    else:
        change |= {"type": "round-change", "sequence": slot["sequence"]}
    return fault | {"message": json.dumps(draw.pick((vote, change))), "signers": [sender]}
