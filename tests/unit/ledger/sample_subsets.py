"""Subsets of the sample transactions, for tests of rules that concern only some of them."""

from tests.unit.ledger.samples import ALL
from tests.unit.ledger.support import GENESIS, Desk

_SAMPLES = {make: make(Desk()) for _, make in ALL}
_ROLES = {party.id: party.role for party in GENESIS.parties}

COSIGNED = [(name, make) for name, make in ALL if _SAMPLES[make][2]]
"""The samples with at least one co-signer."""
LICENSED = [(name, make) for name, make in ALL if _ROLES[_SAMPLES[make][0]] in ("vasp", "investor")]
"""The samples whose sender is a VASP or a VASP's client."""
PAUSABLE = [(name, make) for name, make in ALL if name not in ("PAUSE", "UNPAUSE")]
"""The samples that are not about the pause itself."""
