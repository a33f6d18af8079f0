"""The additions to a timed draw supply the inputs for which they exist."""

from collections.abc import Iterator
from itertools import islice

import pytest
from msgspec.structs import replace

from chainsim.explore.generate.faults.draw import Draw
from chainsim.explore.generate.faults.other_nodes import FULL, LIGHT
from chainsim.explore.generate.model import FaultModel, cast_of, model_of, resized
from chainsim.explore.generate.strategies.timed import ADDITIONS
from chainsim.explore.shrink.passes import fewer_validators
from chainsim.explore.sweep.outcome import run_scenario
from chainsim.trace.records import Executed, Reached, Skipped
from consensus.common.pacing import LARGE_LOAD
from consensus.common.requests import Requests
from scenarios.faults.byzantine import ByzantineFault
from scenarios.loader import load, load_text, resolved_toml
from scenarios.loading.cross_field_rules.rules import problems
from scenarios.schema import Observer, Scenario
from scenarios.support.rng import Stream
from scenarios.values.units import HOUR_US

BASE = load("explore-base")
OBSERVED = replace(
    BASE, observers=(Observer(id=FULL), Observer(id=LIGHT, light=True, watch=("dealer-a",)))
)
ATTACKED = replace(OBSERVED, faults=(ByzantineFault(node="v3", behaviour="wrong-digest"),))


def added(name: str, base: Scenario, model: FaultModel | None = None) -> Iterator[Scenario]:
    """Yield ``base`` with the addition ``name``, for each of some seeds that gets it."""
    for seed in range(100):
        draw = Draw(Stream(seed, name), cast_of(base), model or model_of(BASE))
        if (scenario := ADDITIONS[name](draw, base)) is not base:
            yield scenario


def records(scenario: Scenario, kind: type) -> list:
    """The records of one kind in a run, which must also pass and survive saving."""
    found: list = []
    assert load_text(resolved_toml(scenario)) == scenario
    outcome = run_scenario(scenario, listen=lambda recorder: recorder.subscribe(kind, found.append))
    assert outcome.found == ()
    assert not outcome.undecided
    return found


@pytest.mark.slow
def test_time_is_skipped_within_a_long_outage() -> None:
    scenario = next(added("long-outage", BASE))
    (outage,) = scenario.faults
    skips = records(scenario, Skipped)
    assert any(outage.at < skip.at_us <= outage.at + outage.for_ for skip in skips)


@pytest.mark.slow
def test_no_long_outage_is_drawn_that_could_not_be_skipped() -> None:
    assert not list(added("long-outage", ATTACKED))
    own = load("explore-base", ["consensus.protocol=chainsim.examples.paxos:Paxos"])
    assert not list(added("long-outage", own))


@pytest.mark.slow
def test_several_observers_catch_the_same_forger() -> None:
    catchers = set()
    for scenario in islice(added("forged-answers", ATTACKED), 2):
        reached = records(scenario, Reached)
        catchers |= {record.node for record in reached if record.event == "liar-caught"}
    assert len(catchers) > 1


def test_a_scenario_of_days_gets_no_further_observers() -> None:
    assert not list(added("forged-answers", replace(ATTACKED, duration=48 * HOUR_US)))


@pytest.mark.slow
def test_an_observer_is_the_first_entry_node_and_shrinking_keeps_the_route_valid() -> None:
    scenario = next(added("entry-nodes", resized(OBSERVED, 5)))
    assert scenario.clients.via[0] == FULL
    assert records(scenario, Executed)
    smaller = list(fewer_validators(scenario))
    assert [node.id for node in smaller[0].observers] == [FULL]
    assert len(smaller) == 6
    assert not any(map(problems, smaller))


@pytest.mark.slow
def test_large_requests_fill_a_block_by_their_bytes() -> None:
    scenario = next(added("large-requests", BASE))
    sizes = [len(it.block.batch.requests) for it in records(scenario, Executed) if it.block]
    assert max(sizes) == 3 < scenario.consensus.block_max_txs


@pytest.mark.slow
def test_a_burst_leaves_a_backlog_in_the_pool(monkeypatch: pytest.MonkeyPatch) -> None:
    waiting, on_request = [], Requests.on_request

    def count(self, request):
        waiting.append(len(self.core.pool))
        return on_request(self, request)

    monkeypatch.setattr(Requests, "on_request", count)
    records(next(added("backlog", BASE)), Executed)
    assert max(waiting) > LARGE_LOAD


@pytest.mark.slow
def test_damaged_links_are_those_of_observers_and_clients() -> None:
    scenario = next(added("damaged-links", OBSERVED))
    hit = {fault.node for fault in scenario.faults if fault.corrupt}
    assert {FULL, LIGHT} < hit
    assert hit.isdisjoint(cast_of(BASE).ids)
    assert records(scenario, Executed)


@pytest.mark.slow
def test_real_signatures_pass_under_an_attack() -> None:
    scenario = next(added("real-signatures", ATTACKED))
    assert (BASE.consensus.signatures, scenario.consensus.signatures) == ("fast", "ed25519")
    assert records(scenario, Executed)


@pytest.mark.parametrize("name", ADDITIONS)
def test_a_fault_model_of_pauses_without_further_traffic_gets_no_addition(name: str) -> None:
    for base in (OBSERVED, ATTACKED):
        assert not list(added(name, base, FaultModel(kinds=("pause",))))
