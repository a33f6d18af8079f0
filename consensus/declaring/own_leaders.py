"""Finds out which order of leaders a user's variant of PBFT or QBFT really has.

``Declaration.leader`` may only describe a variant, whose own code then implements the order. So the
two can disagree: a variant of QBFT may leave the field at its default, which is PBFT's rule, and
another may declare an order that it never implements. The checks would then blame the variant for
following the built-in (*shipped*) order. So a sample replica is built, and asked who leads each
view.
"""

from __future__ import annotations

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
"""Enough views to tell the shipped order from one that departs from it only in a later rotation."""


def rule_in_force(
    factory: Callable[[Environment], Any], declared: LeaderRule, shipped: LeaderRule, tuning: Any
) -> LeaderRule:
    """``shipped`` if the factory's replicas keep that order, and ``declared`` otherwise."""
    try:
        is_unchanged = _leads_as(shipped, factory, tuning)
    except Exception:  # A user's replica may need more than the sample gives, or have no core.
        is_unchanged = declared is rotating  # the default, so nothing was declared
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
    for view, last in product(SAMPLE_VIEWS, ("", *SAMPLE_IDS)):
        core.view, core.last = view, last
        if core.leader != rule(committee, view, last):
            return False
    return True
