"""In markets with limits on holders, a named cause precedes its effect, and is needed for it."""

import warnings
from collections import defaultdict
from functools import cache
from itertools import product
from typing import NamedTuple

import pytest

from chainsim.results.values.changes import Cause
from chainsim.results.values.spans import NEVER_US
from scenarios.support.rng import Stream
from tests.cases import sized
from tests.properties.limited_markets import limited_market
from tests.properties.site_relations import Trial

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("shared_runs")]

SEEDS = sized((11, 44, 76, 93), range(1, 151))
FATES = ("settled", "not settled", "expired", "cancelled")


def disturbed_market(seed):
    """A limited market in which the sender of a change of limits, or a buyer, misses its step."""
    market, draw = limited_market(seed), Stream(seed, "causes")
    purchases = [step for step in market["steps"] if "sell" in step]
    orders = [step for step in market["steps"] if "restrict" in step]
    step = draw.pick(draw.pick((orders, purchases or orders)))
    at_ms = int(step["at"].removesuffix("ms")) - 100
    absence = {"kind": "crash", "node": step.get("to", "ministry"), "at": f"{at_ms}ms"}
    market["faults"].append(absence | {"for": f"{draw.between(6, 15)}s"})
    market["expect"]["beside"] = "undisturbed"
    return market


def tried(market):
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")  # Some opening balances are above a limit.
        return Trial(market, probes=False)


def targets(fault):
    return set(fault.get("nodes") or [fault["node"]])


def blamed_faults(cause, market):
    """The positions of the scenario's faults that a cause names."""
    nodes = set(cause.parties) if cause.kind in ("absent", "reordered") else set()
    if cause.outage or cause.entry_nodes:
        nodes.update(("primary", "v1"))
    blamed = frozenset(n for n, fault in enumerate(market["faults"]) if nodes & targets(fault))
    return blamed | blamed_faults(cause.delay, market) if cause.delay else blamed


def start_us(fault):
    return 1000 * int(fault.get("at", "0ms").removesuffix("ms"))


def rows_of(receipt, trial):
    """The requests of a receipt's step, and those of all steps that are planned for its time."""
    planned = [row for row in trial.tables.requests.planned if row.plan.at_us == receipt.planned_us]
    own = [row for row in planned if (row.plan.party, row.type) == (receipt.party, receipt.type)]
    return own, planned


def result_of(receipt, trial):
    """A differing step with its result. Amounts count, since two faults can change one coupon."""
    own, _ = rows_of(receipt, trial)
    postings = frozenset(it for row in own if row.receipt for it in row.receipt.postings)
    return receipt.party, receipt.type, receipt.planned_us, receipt.disturbed, postings


def effect_us(receipt, trial):
    """When the difference was certain: the time of the step's result, or of its verb's last one."""
    if receipt.disturbed in FATES:
        return trial.end_us
    own, planned = rows_of(receipt, trial)
    rows = own if receipt.disturbed else planned
    return max((row.final_us or row.refused_us or 0 for row in rows), default=0) or trial.end_us


def cause_us(cause, trial):
    """When the last of the things that a cause names began; ``NEVER_US`` if one doesn't exist."""
    times_us = [cause.outage.from_us if cause.outage else 0, cause.move.at_us if cause.move else 0]
    if cause.kind in ("absent", "reordered") and not cause.entry_nodes:
        for party in cause.parties:
            own = [start_us(fault) for fault in trial.market["faults"] if party in targets(fault)]
            times_us.append(min(own, default=NEVER_US))
    if cause.type:
        steps = [row.plan for row in trial.tables.requests.planned]
        own = [it.at_us for it in steps if it.party in cause.parties and it.type == cause.type]
        times_us.append(min(own, default=NEVER_US))
    return max(times_us)


class Difference(NamedTuple):
    cause: Cause
    cause_us: int
    effect_us: int
    result: tuple


@cache
def differences(seed):
    trial = tried(disturbed_market(seed))
    return [
        Difference(it.cause, cause_us(it.cause, trial), effect_us(it, trial), result_of(it, trial))
        for it in trial.summary.changes.receipts
    ]


def is_during(fault, other):
    """Whether two outages overlap. Either may then be enough for a delay."""
    if "for" not in fault or "for" not in other:
        return False
    first, second = sorted((fault, other), key=start_us)
    return start_us(second) < start_us(first) + 1_000_000 * int(first["for"].removesuffix("s"))


def test_no_named_cause_lies_after_its_effect():
    rows = [(seed, difference) for seed in SEEDS for difference in differences(seed)]
    assert rows
    assert [(seed, it) for seed, it in rows if it.cause_us > it.effect_us] == []


def test_every_difference_names_a_fault_of_the_scenario():
    for seed in SEEDS:
        for difference in differences(seed):
            assert blamed_faults(difference.cause, disturbed_market(seed)), (seed, difference)


def test_a_run_without_the_named_faults_lacks_the_differences_that_they_explain():
    checked, remaining = set(), []
    for seed in SEEDS:
        market, explained = disturbed_market(seed), defaultdict(set)
        for difference in differences(seed):
            explained[blamed_faults(difference.cause, market)].add(difference.result)
        for positions, results in explained.items():
            blamed = [market["faults"][position] for position in positions]
            others = [fault for fault in market["faults"] if fault not in blamed]
            # Without any fault, the run is the undisturbed one, which would prove nothing.
            if not others or any(is_during(*faults) for faults in product(blamed, others)):
                continue
            checked.add(seed)
            trial = tried(market | {"faults": others})
            left = {result_of(it, trial) for it in trial.summary.changes.receipts}
            remaining += [(seed, result) for result in left & results]
    assert remaining == []
    assert len(checked) >= sized(2, 30)
