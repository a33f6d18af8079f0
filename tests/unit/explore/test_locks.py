"""The strategy ``locks``: the cuts of ``Splitter``, and the locks that they produce."""

from collections import defaultdict

import pytest
from msgspec.structs import replace

from chainsim.explore.generate.budget import CantDraw, Usage
from chainsim.explore.generate.strategies.aimed import Sending
from chainsim.explore.generate.strategies.locks import Splitter, locks_scenario
from chainsim.explore.sweep.aimed_run import aim
from chainsim.explore.sweep.outcome import run_scenario
from chainsim.trace.records import Reached
from scenarios.loader import load_text, resolved_toml
from tests.unit.explore.support import job

pytestmark = pytest.mark.slow


def split(seed, **model):
    """A scenario with the faults for one decided view and four more, each of three phases."""
    own = job("pbft", **model)
    scenario = locks_scenario(own.base, own.model, seed)
    splitter, faults = Splitter(scenario, own.model), list(scenario.faults)
    for view in range(5):
        for step, phase in enumerate(("pre-prepare", "prepare", "commit"), 1):
            sending = Sending(100 * view + 10 * step, "n1", phase, view, 1, False, False)
            faults += splitter.faults_for(sending)
        splitter.faults_for_decision(100 * view + 50, "n1", 1)
    return replace(scenario, faults=tuple(faults))


def test_validators_stop_for_good_only_while_an_honest_quorum_remains():
    scenarios = [split(seed) for seed in range(40)]
    assert any(it.kind == "crash" and not it.for_ for each in scenarios for it in each.faults)
    assert min(Usage(it).quorum_margin for it in scenarios) == 0


def test_cuts_keep_to_the_kinds_of_the_fault_model():
    kinds = {it.kind for seed in range(10) for it in split(seed, kinds=("mangle",)).faults}
    assert kinds == {"mangle"}
    with pytest.raises(CantDraw, match="needs the fault mangle"):
        split(0, kinds=("crash",))


def lone_locks(seed):
    """Height -> the validators that alone prepared in one of its rounds, in a saved run."""
    own = job("qbft", kinds=("mangle",))
    outcome, scenario = aim(own, locks_scenario(own.base, own.model, seed), Splitter)
    records, prepared, alone = [], defaultdict(set), defaultdict(set)
    saved = load_text(resolved_toml(scenario))
    again = run_scenario(saved, listen=lambda it: it.subscribe(Reached, records.append))
    assert (again.found, again.deliveries) == ((), outcome.deliveries)
    for record in records:
        if record.event == "prepared":
            prepared[record.sequence, record.view].add(record.node)
    for (height, _), nodes in prepared.items():
        if len(nodes) == 1:
            alone[height] |= nodes
    return alone


def test_two_validators_lock_alone_in_different_rounds_of_one_height():
    assert any(len(nodes) > 1 for seed in range(12) for nodes in lone_locks(seed).values())
