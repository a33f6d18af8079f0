"""Tells whether a protocol's validator set is fixed, or can change during a run.

A random search adds membership changes and observers (nodes without a vote) only if it can change.
A user's protocol need not declare this. It is then inferred from whether its replica has
``states_since``, the method that proves past validator sets to other nodes.
"""

import gc
from types import FunctionType, ModuleType
from typing import Final

from chainsim.runs.assembly.settings import chain_spec
from chainsim.support.guard import Guard
from consensus.declaring.lookup import PROTOCOLS
from consensus.protocol import Environment
from nodes.validator import Validator
from scenarios.derived_facts import protocol_declaration
from scenarios.market.genesis import make_genesis
from scenarios.schema import Scenario
from scenarios.support.keys import Keys

DEPTH: Final = 5
"""The maximum number of references that are followed from a wrapper to the replica inside it."""
OUTSIDE: Final = (type, ModuleType, FunctionType, Environment, Validator)
"""Types whose references are not followed, because they can't lead to a wrapped replica."""

_inferred: Final[dict[str, bool]] = {}
"""Caches the inferred answer of ``has_fixed_set`` by the protocol's name."""


def has_fixed_set(base: Scenario) -> bool:
    """Whether the scenario's protocol supports neither membership changes nor observers."""
    protocol, name = protocol_declaration(base), base.consensus.protocol
    # Of the built-in protocols, only the opaque ones (whose messages checks can't read) are fixed.
    if protocol.opaque or name in PROTOCOLS:
        return protocol.opaque
    if protocol.membership is not None:
        return not protocol.membership
    if name not in _inferred:
        _inferred[name] = not _proves_committees(base)
    return _inferred[name]


def _proves_committees(base: Scenario) -> bool:
    """Whether a replica, or one that it wraps, has ``states_since``. The user may supply a factory
    function instead of a class, so a replica is built and inspected."""
    keys, id_ = Keys(base.seed, "fast"), base.validators[0].id
    spec = chain_spec(base, make_genesis(base, keys), keys.scheme.verifier())
    try:
        level: list[object] = [Guard().call(Validator, id_, spec, (keys.validator(id_),)).replica]
    except Exception:  # the user's constructor failed; the first real run will report that
        return True
    if hasattr(level[0], "states_since"):
        return True
    # Search breadth-first through the objects that the replica refers to.
    for _ in range(DEPTH + 1):
        if any(hasattr(type(part), "states_since") for part in level):
            return True
        parts = gc.get_referents(*level)
        level = [part for part in parts if not isinstance(part, OUTSIDE)]
    return False
