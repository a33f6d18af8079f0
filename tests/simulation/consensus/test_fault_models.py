"""The declared fault model selects the quorum, the faults that are drawn, and the checks."""

from itertools import combinations

import pytest
from msgspec.structs import replace

from chainsim.explore.generate.budget import CantDraw
from chainsim.explore.generate.model import model_of
from chainsim.explore.shrink.passes import fewer_validators
from chainsim.explore.sweep.outcome import run_scenario
from chainsim.explore.sweep.strategies import drawn
from chainsim.results.figures.validators.coalitions import to_halt
from chainsim.runs.build import build
from chainsim.runs.follow_ups.failover import yearly_downtime
from consensus.types import max_faulty, quorum_size, weak_quorum_size
from scenarios.derived_facts import seats
from scenarios.loader import ScenarioErrors, load, load_text
from scenarios.schema import Scenario
from tests.cases import sized
from tests.simulation.consensus.elections import SCENARIO, check, named, scenario
from tests.simulation.consensus.raft import Raft

OPAQUE_PBFT = "tests.simulation.consensus.opaque_bft:OpaquePbft"


class GivesUpAfterOneTerm(Raft):
    DECLARATION = replace(Raft.DECLARATION, progress_us=2_000_000)

    def campaign(self) -> None:
        if not self.view:
            super().campaign()


class OnlyRetransmits(Raft):
    def campaign(self) -> None:
        for peer in self.peers * 100:
            self.send(peer, "stale")
        self.wait()


def base(protocol: str) -> Scenario:
    return load("explore-base", (f"consensus.protocol={named(protocol)}",))


def draws(protocol: str, strategy: str, count: int) -> list[Scenario]:
    loaded = base(protocol)
    return [drawn(loaded, strategy, model_of(loaded), seed) for seed in range(count)]


def crash(nodes: str) -> str:
    return f'kind = "crash"; nodes = [{nodes}]; at = "2s"'


@pytest.mark.parametrize("n", range(1, 8))
def test_crash_quorum_is_the_smallest_size_at_which_any_two_sets_overlap(n: int) -> None:
    def overlap(size: int) -> bool:
        sets = [set(each) for each in combinations(range(n), size)]
        return all(one & other for one in sets for other in sets)

    quorum = next(size for size in range(1, n + 1) if overlap(size))
    assert quorum_size(n, "crash") == quorum
    assert (max_faulty(n, "crash"), to_halt(n, "crash")) == (n - quorum, n - quorum + 1)
    assert weak_quorum_size(n, "crash") == 1  # the replies that a client waits for


@pytest.mark.slow
def test_five_validators_serve_with_two_down_and_have_no_quorum_with_three() -> None:
    two = build(scenario(crash('"random:f"'), n=5)).run()
    assert sum(not node.up for node in two.end.nodes.values()) == 2
    assert two.exit_code == 0
    assert check(two, "liveness").judged
    assert not [it for it in two.service.periods if it.state == "no-quorum"]
    three = build(scenario(crash('"v0", "v1", "v2"'), n=5)).run()
    assert "left 2 of the 3 validators that a quorum needs" in check(three, "liveness").detail
    assert [it.from_us for it in three.service.periods if it.state == "no-quorum"] == [2_000_000]


@pytest.mark.slow
def test_crash_of_the_elected_leader_is_one_view_change_and_an_outage() -> None:
    result = build(scenario(crash('"primary"'))).run()
    (leader,) = (id_ for id_, node in result.end.nodes.items() if not node.up)
    assert result.metrics["view_changes"] == 1
    causes = [it.cause for it in result.service.periods if it.state == "changing-leader"]
    assert causes == [f"{leader} is down"]


@pytest.mark.slow
def test_vote_checks_of_an_opaque_protocol_are_not_applicable_and_others_are_judged() -> None:
    result = build(scenario()).run()
    states = {it.name: (it.applicable, it.judged) for it in result.checks}
    assert states["true-votes"] == states["one-signed-digest"] == (False, False)
    assert states["auctions"] == (True, False)
    for name in ("agreement", "one-leader-per-term", "durability", "conservation", "liveness"):
        assert states[name] == (True, True)


@pytest.mark.slow
def test_byzantine_fault_is_refused_under_the_crash_model_and_a_wrong_clock_is_not() -> None:
    with pytest.raises(ScenarioErrors, match="outside the protocol's fault model"):
        scenario('kind = "byzantine"; node = "v0"; behaviour = "silent"', n=7)
    skewed = build(scenario('kind = "skew"; node = "primary"; by = "60s"; at = "2s"')).run()
    assert skewed.exit_code == 0


@pytest.mark.slow
def test_protocol_that_never_replaces_its_leader_misses_its_declared_bound() -> None:
    protocol = f"{__name__}:GivesUpAfterOneTerm"
    liveness = check(build(scenario(crash('"primary"'), protocol=protocol)).run(), "liveness")
    assert liveness.findings[0].category == "deadlock"
    assert 4_000_000 < liveness.findings[0].at_us < 7_000_000  # undeclared: 15 s after the crash


@pytest.mark.slow
def test_liveness_is_not_judged_if_a_raft_leader_can_send_but_not_receive() -> None:
    deaf = 'kind = "link"; to = "primary"; loss = 1.0; at = "2s"'
    liveness = check(build(scenario(deaf)).run(), "liveness")
    assert (liveness.ok, liveness.judged, liveness.applicable) == (True, False, True)
    assert "may disrupt elections" in liveness.detail


@pytest.mark.slow
def test_raft_with_timeouts_too_short_for_its_network_fails_liveness_after_a_long_wait() -> None:
    liveness = check(build(scenario(latency="700ms")).run(), "liveness")
    assert liveness.findings[0].at_us > 25 * 2 * 4 * 700_000


@pytest.mark.slow
def test_declared_bound_is_enforced_on_a_slow_network() -> None:
    stalled = scenario(protocol=f"{__name__}:GivesUpAfterOneTerm", latency="700ms")
    stalled = replace(stalled, faults=scenario(crash('"v0", "v1", "v2"') + '; for = "1s"').faults)
    assert check(build(stalled).run(), "liveness").findings[0].at_us < 30_000_000


@pytest.mark.slow
def test_declared_bound_is_extended_while_a_fault_slows_the_links() -> None:
    slow = 'kind = "link"; from = ["v0", "v1", "v2"]; latency = "700ms"; at = "0s"; for = "60s"'
    assert build(scenario(slow, protocol="PromptRaft")).run().exit_code == 0


@pytest.mark.slow
def test_retransmissions_that_saturate_the_links_do_not_hide_a_stall() -> None:
    text = SCENARIO.format(n=3, protocol=f"{__name__}:OnlyRetransmits", latency="5ms")
    result = build(load_text(text, overrides=["network.bandwidth=30kbit/s"])).run()
    assert any(it.saturated_us for it in result.resources if it.resource == "link")
    assert check(result, "liveness").findings[0].category == "deadlock"


@pytest.mark.slow
@pytest.mark.parametrize("bandwidth", ["100Mbit/s", "30kbit/s"])
def test_message_flood_that_reaches_the_message_limit_fails_liveness(
    bandwidth: str, monkeypatch
) -> None:
    monkeypatch.setattr("chainsim.runs.assembly.message_cap.SETTLING_MESSAGES", 3_000)
    text = SCENARIO.format(n=3, protocol=f"{__name__}:OnlyRetransmits", latency="5ms")
    overrides = ["duration=5s", f"network.bandwidth={bandwidth}"]
    assert build(load_text(text, overrides=overrides)).run().exit_code == 4


def test_yearly_downtime_of_three_raft_validators_counts_double_failures_and_elections() -> None:
    table = '\n[reliability.validator]\nmtbf = "99h"\nmttr = "1h"'
    loaded = load_text(SCENARIO.format(n=3, protocol=named("Raft"), latency="5ms") + table)
    assert loaded.reliability is not None
    downtime = yearly_downtime(loaded, seats(loaded), loaded.reliability)
    assert downtime.no_quorum.hours_per_year == pytest.approx(8760 * (3 * 0.01**2 * 0.99 + 0.01**3))
    (failover,) = downtime.failovers
    assert failover.gap_us is not None
    assert 200_000 < failover.gap_us < 2_000_000


@pytest.mark.slow
@pytest.mark.parametrize("strategy", ["random", "swarm", "pct"])
def test_faults_generated_for_raft_on_ordered_links_are_only_those_that_it_tolerates(
    strategy: str,
) -> None:
    scenarios = draws("OrderedRaft", strategy, sized(20, 40))
    faults = [fault for it in scenarios for fault in it.faults]
    assert {3, 5} <= {len(it.validators) for it in scenarios}
    assert not [it for it in faults if it.makes_hostile() or it.kind in ("mangle", "bit-rot")]
    for field in ("duplicate", "reorder", "corrupt"):
        assert not [it for it in faults if getattr(it, field, None)]
    assert not any(it.observers for it in scenarios)


@pytest.mark.parametrize("strategy", ["twins", "byzzfuzz"])
def test_byzantine_strategies_are_refused_for_raft(strategy: str) -> None:
    with pytest.raises(CantDraw):
        draws("Raft", strategy, 1)


@pytest.mark.slow
def test_twins_attack_on_an_opaque_protocol_takes_effect_and_violates_no_check() -> None:
    outcomes = [run_scenario(it, memoise=True) for it in draws(OPAQUE_PBFT, "twins", 3)]
    assert any("fault:byzantine" in it.coverage for it in outcomes)
    assert not any(it.found for it in outcomes)


@pytest.mark.slow
@pytest.mark.parametrize("protocol", ["Raft", "OrderedRaft"])
def test_sweep_of_correct_raft_judges_every_run_and_finds_nothing(protocol: str) -> None:
    outcomes = [run_scenario(it, memoise=True) for it in draws(protocol, "swarm", sized(4, 12))]
    assert [(it.seed, it.found) for it in outcomes if it.found or it.undecided] == []


@pytest.mark.slow
@pytest.mark.parametrize("events", [("checkpoint",), ("block", "checkpoint")])
def test_expected_event_that_the_protocol_does_not_expose_is_marked_not_applicable(
    events: tuple[str, ...],
) -> None:
    plain = scenario()
    result = build(replace(plain, expect=replace(plain.expect, sometimes=events))).run()
    rows = {row.wanted: row.asked for row in result.expectations if row.name == "sometimes"}
    assert rows == {event: event == "block" for event in events}
    found = check(result, "sometimes")
    assert found.applicable == found.judged == ("block" in events)
    assert result.exit_code == 0


@pytest.mark.parametrize(("protocol", "fewest"), [("Raft", 3), (OPAQUE_PBFT, 4)])
def test_shrinking_stops_at_the_smallest_set_that_tolerates_a_fault(
    protocol: str, fewest: int
) -> None:
    candidates = (
        it for n in (fewest, 4, 5) for it in fewer_validators(scenario(protocol=protocol, n=n))
    )
    assert min(len(it.validators) for it in candidates) == fewest
    assert fewest in {
        len(it.validators) for it in fewer_validators(scenario(protocol=protocol, n=fewest + 1))
    }
