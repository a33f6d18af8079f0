"""Byzantine clients: one file per attack, each running alongside an honest client process.

To add one:

1. Write a file with an ``Attack``, and a row in ``ATTACKS``.
2. In ``scenarios.faults.client``, add a ``ClientFault`` with that name as its tag to ``FAMILY``.
   ``chainsim explore`` then includes it among its random faults.
3. In ``tests/simulation/attacks/test_hostile_clients.py``, test that honest clients are served
   meanwhile, and that the attack succeeds without the guard that stops it.
"""

from typing import Final

from nodes.hostile_clients.base import Attack, ClientAttacker, Purse, Rogue, Tactics
from nodes.hostile_clients.double_spend import DoubleSpend
from nodes.hostile_clients.flood import Flood
from nodes.hostile_clients.malformed import Malformed
from nodes.hostile_clients.partial_send import PartialSend
from nodes.hostile_clients.replay import Replay
from nodes.hostile_clients.wrong_signature import WrongSignature

ATTACKS: Final[dict[str, type[Attack]]] = {
    "double-spend": DoubleSpend,
    "flood": Flood,
    "malformed": Malformed,
    "replay": Replay,
    "wrong-signature": WrongSignature,
    "partial-send": PartialSend,
}
"""Attack classes, by the fault kind that a scenario names."""

__all__ = ["ATTACKS", "Attack", "ClientAttacker", "Purse", "Rogue", "Tactics"]
