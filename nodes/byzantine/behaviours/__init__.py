"""The registry of built-in Byzantine behaviours (attacks). To add one:

1. Write a module with a ``Behaviour`` that changes events and effects, or a ``Rewriter`` that
   replaces single messages. Add it at the end of the list here. Honest code must have no branch
   for it.
2. Add a row to ``DAMAGE`` in ``tests/simulation/attacks/byzantine_cases.py``: the property that
   it breaks once a defence is removed from the protocol. ``STOPPED_BY`` names the rules that
   defend.
"""

from collections import UserDict
from collections.abc import MutableMapping
from importlib import import_module
from typing import Any, Final

from nodes.byzantine.base import Behaviour

# The dashboard's keys and seeded random searches depend on this order, so add new ones at the end.
_CLASS_NAMES: Final = {
    "accomplice": "Accomplice",
    "bad-block-time": "BadBlockTime",
    "bogus-checkpoint": "BogusCheckpoint",
    "bogus-new-view": "BogusNewView",
    "bogus-state": "BogusState",
    "bogus-view-change": "BogusViewChange",
    "censor": "Censor",
    "collude": "Collude",
    "conflicting-votes": "ConflictingVotes",
    "delay-proposals": "DelayProposals",
    "equivocate": "Equivocate",
    "false-proofs": "FalseProofs",
    "false-reply": "FalseReply",
    "future-flood": "FutureFlood",
    "mutate-round": "MutateRound",
    "random-mutation": "RandomMutation",
    "reorder-transactions": "ReorderTransactions",
    "silent": "Silent",
    "stale-replay": "StaleReplay",
    "usurp-view": "UsurpView",
    "withhold": "Withhold",
    "wrong-allotment": "WrongAllotment",
    "wrong-digest": "WrongDigest",
    "wrong-field": "WrongField",
    "twins": "RunTwins",
    "replay-proofs": "ReplayProofs",
    "alter-messages": "AlterMessages",
    "stall-view": "StallView",
    "veto": "Veto",
    "spend-twice": "SpendTwice",
    "fake-payment": "FakePayment",
    "forge-payment": "ForgePayment",
}
"""The class of each behaviour, which is in the module with the behaviour's name."""


class _Registry(UserDict[str, Any]):
    """Imports a behaviour's class when it is first looked up, because most runs need none."""

    def __getitem__(self, name: str) -> type[Behaviour]:
        if isinstance(self.data[name], str):
            module = import_module(f"{__name__}.{name.replace('-', '_')}")
            self.data[name] = getattr(module, _CLASS_NAMES[name])
        kind: type[Behaviour] = self.data[name]
        return kind


BEHAVIOURS: Final[MutableMapping[str, type[Behaviour]]] = _Registry(_CLASS_NAMES)
"""The shipped behaviours, by their name in scenarios."""
