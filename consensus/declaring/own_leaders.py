"""Finds out in which order the leaders rotate in a user's subclass of PBFT or QBFT.

The checks must know who should lead each view, and normally read that from ``Declaration.leader``.
But that field only describes the replica's code, and may be wrong. For example, a subclass of QBFT
may leave it at the default, which is PBFT's order. The checks would then report a correct leader as
wrong. So this module builds a sample replica, and asks it who leads each view.
"""

from collections.abc import Callable
from functools import lru_cache
from itertools import product
from typing import Any, Final, cast

from consensus.crypto import FastScheme
from consensus.declaration import rotating
from consensus.parameters import Parameters
from consensus.protocol import Environment, RequestPool
from consensus.types import Committee, LeaderRule, Member

SAMPLE_IDS: Final = tuple(f"r{number}" for number in range(7))
"""The validators of the replica that is asked."""
SAMPLE_VIEWS: Final = range(3 * len(SAMPLE_IDS))
"""Three rotations, so that an order is noticed even if it differs only after the first one."""


def rule_in_force(
    factory: Callable[[Environment], Any], declared: LeaderRule, shipped: LeaderRule, tuning: Any
) -> LeaderRule:
    """Return the rule that the checks should use. That is ``shipped``, the built-in protocol's
    rule, if replicas from ``factory`` follow it, and otherwise the ``declared`` one. ``tuning``
    builds the protocol's default options."""
    try:
        is_unchanged = _leads_as(shipped, factory, tuning)
    except Exception:  # a user's replica may not work in the minimal sample environment
        is_unchanged = declared is rotating  # ``rotating`` is the field's default
    return shipped if is_unchanged else declared


@lru_cache(maxsize=64)
def _leads_as(rule: LeaderRule, factory: Callable[[Environment], Any], tuning: Any) -> bool:
    """Whether a replica from ``factory`` names the same leaders as ``rule`` in the sample views."""
    scheme = FastScheme()
    signers = [scheme.signer(id_.encode()) for id_ in SAMPLE_IDS]
    committee = Committee(0, map(Member, SAMPLE_IDS, (signer.public_key for signer in signers)))
    environment = Environment(
        id=SAMPLE_IDS[0],
        chain=b"",
        signer=signers[0],
        verifier=scheme.verifier(),
        parameters=Parameters(),
        pool=cast(RequestPool, None),  # The replica gets no event.
        committee=committee,
        tuning=tuning and tuning(),
    )
    core = factory(environment).core
    # ``last`` is the previous block's proposer, on which QBFT's leader depends.
    for view, last in product(SAMPLE_VIEWS, ("", *SAMPLE_IDS)):
        core.view, core.last = view, last
        if core.leader != rule(committee, view, last):
            return False
    return True
