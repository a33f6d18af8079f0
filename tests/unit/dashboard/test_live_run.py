"""A run that is paused, rewound or given live faults matches the scenario that it saves."""

import msgspec
import pytest

from chainsim.dashboard.actions.live_faults import (
    CRASH,
    ISOLATE,
    LIVE_BEHAVIOURS,
    LIVE_FAULTS,
    FaultSwitch,
    Refused,
)
from chainsim.dashboard.app import App
from chainsim.dashboard.model.scene import properties
from chainsim.runs.build import build
from chainsim.trace.records import Executed, Reached
from scenarios.faults import FAULTS
from tests.unit.dashboard.support import (
    arrive,
    baseline,
    finish,
    live,
    note,
    small,
    until,
    unwatched,
)

pytestmark = pytest.mark.slow

ALL = {choice.label.partition(":")[0]: choice for choice in (*LIVE_FAULTS, *LIVE_BEHAVIOURS)}
TRIED = sorted({choice.label.partition(":")[0] for choice in LIVE_FAULTS} | {"equivocate", "twins"})
"""All live faults, and two Byzantine behaviours, since all behaviours share one code path."""


def test_pausing_and_stepping_do_not_change_the_result() -> None:
    run = live()
    for at_us in (1, 999_999, 1_000_000, 1_000_001, 1_234_567, 2_500_000):
        until(run, at_us)
        assert run.now_us >= at_us  # steps may have gone past it
        for _ in range(7):
            run.step()
    result, alone = finish(run), baseline()
    assert (result.digest, result.ended, result.virtual_time_us, result.exit_code) == (
        alone.digest,
        alone.ended,
        alone.virtual_time_us,
        alone.exit_code,
    )
    assert result.checks == alone.checks


def test_single_stepping_to_the_end_gives_the_same_digest() -> None:
    scenario = msgspec.structs.replace(small(), duration=700_000)
    run = live(scenario)
    while not run.over:
        run.step()
    result, alone = run.leave(), build(scenario).run()
    assert (result.digest, result.ended) == (alone.digest, alone.ended)
    assert result.virtual_time_us == alone.virtual_time_us == 700_000


def test_timeline_shows_start_and_end_of_a_live_fault_immediately() -> None:
    run = live()
    run.inject(FAULTS["isolate"](node=run.model.info.ids[1], at=1_000))
    until(run, 2_000)
    run.end_live(len(run.given))
    row = run.model.info.faults[-1]
    assert (row.kind, row.until_us) == ("isolate", run.now_us + 1)


def test_live_outsider_is_shown_as_rejected_and_gives_the_saved_digest() -> None:
    app = App(live(), 1_000)
    until(app.run, 500_000)
    assert not note(app, "FORGED")
    app.run.inject(FAULTS["outsider"](at=600_000))
    until(app.run, 700_000)
    assert note(app, "FORGED") == "The validators rejected 12 messages from a non-member."
    result, alone = finish(app.run), unwatched(app.run.scenario)
    assert (result.digest, result.rejected) == (alone.digest, alone.rejected)


def test_step_executes_one_event() -> None:
    run = live()
    until(run, 1_500_000)
    before = run.simulation.world.scheduler.events
    run.step()
    # The kernel's periodic stop test may add an event.
    assert 1 <= run.simulation.world.scheduler.events - before <= 2


def test_stop_condition_pauses_the_run_right_after_the_matching_event() -> None:
    run = live()
    run.stop_when = lambda r: type(r) is Executed and r.sequence == 3
    until(run, 20_000_000)
    stopped_by = run.halted_by
    assert isinstance(stopped_by, Executed)
    assert run.now_us == stopped_by.at_us
    assert run.model.height == 3
    run.stop_when = None
    assert finish(run).digest == baseline().digest


@pytest.mark.parametrize("label", TRIED)
@pytest.mark.usefixtures("without_summary_runs")
def test_saved_scenario_reproduces_the_digest_of_every_live_fault(label: str) -> None:
    run = live()
    faults = FaultSwitch(run)
    until(run, 1_234_567)
    for _ in range(5):
        run.step()
    faults.switch(ALL[label], "v2")
    arrive(run)
    until(run, 3_000_000)
    if label not in ("restart", "amnesia"):
        faults.switch(ALL[label], "v2")  # again: it ends
        arrive(run)
    until(run, 3_500_000)
    if label != "amnesia":
        faults.switch(CRASH, "v3")
        until(run, 3_600_000)
        faults.switch(CRASH, "v3")
    result, alone = finish(run), unwatched(run.scenario)
    assert result.digest == alone.digest
    assert [c.ok for c in result.checks] == [c.ok for c in alone.checks]
    assert result.exit_code == alone.exit_code
    assert result.digest != baseline().digest


@pytest.mark.usefixtures("without_summary_runs")
def test_simultaneous_live_faults_are_reproduced_by_the_saved_scenario() -> None:
    run = live()
    faults = FaultSwitch(run)
    until(run, 2_500_000)
    for choice, node in ((CRASH, "v1"), (ISOLATE, "v2"), (ALL["slow"], "v3")):
        faults.switch(choice, node)
    # A fault that is ended before it starts lasts one microsecond.
    faults.switch(ISOLATE, "v2")
    arrive(run)
    assert run.now_us == 2_500_000
    assert {fault.at for fault in run.live_faults} == {2_500_001}
    until(run, 3_000_000)
    faults.switch(CRASH, "v1")
    result, alone = finish(run), unwatched(run.scenario)
    assert result.digest == alone.digest


def test_node_crashed_by_the_scenario_can_be_restarted_live() -> None:
    run = live()
    until(run, 1_500_000)
    FaultSwitch(run).switch(CRASH, "v0")
    until(run, 1_600_000)
    assert run.simulation.world.network.hosts["v0"].up
    assert finish(run).digest == unwatched(run.scenario).digest


def test_node_that_lost_its_disk_cannot_be_restarted() -> None:
    run = live()
    until(run, 2_500_000)
    FaultSwitch(run).switch(ALL["amnesia"], "v2")
    arrive(run)
    until(run, 2_600_000)
    FaultSwitch(run).switch(ALL["amnesia"], "v2")
    arrive(run)
    until(run, 2_700_000)
    with pytest.raises(Refused, match="rule 25"):
        FaultSwitch(run).switch(CRASH, "v2")


def test_reconnecting_a_node_ends_the_scenarios_partition() -> None:
    cut = '[[faults]]\nkind = "partition"\ngroups = [["v0", "v1"], ["v2", "v3"]]\n'
    run = live(small(cut, 'at = "2500ms"\nfor = "3s"'))
    until(run, 3_000_000)
    assert FaultSwitch(run).switch(ISOLATE, "v3").startswith("the scenario's cut")
    arrive(run)
    until(run, 3_100_000)
    assert not run.simulation.world.network.hosts["v3"].rules
    result, alone = finish(run), unwatched(run.scenario)
    assert result.digest == alone.digest


def test_rewinding_returns_to_the_exact_event_or_time() -> None:
    run = live()
    until(run, 2_000_000)
    for _ in range(3):
        run.step()
    height, events = run.model.height, run.simulation.world.events
    FaultSwitch(run).switch(ALL["silent"], "v3")  # Byzantine: executed again up to here
    arrive(run)
    assert (run.model.height, run.simulation.world.events) == (height, events)
    until(run, 4_000_000)
    run.go_to(700_000)
    arrive(run)
    assert run.now_us == 700_000
    assert run.model.height < height
    assert run.model.history.faults == []
    assert finish(run).digest == unwatched(run.scenario).digest


def test_undoing_a_live_fault_restores_the_original_digest() -> None:
    run = live()
    faults = FaultSwitch(run)
    until(run, 1_300_000)
    faults.switch(CRASH, "v1")
    until(run, 2_300_000)
    assert run.undo() is not None
    arrive(run)
    assert (run.now_us, run.live_faults) == (2_300_000, ())
    assert run.undo() is None
    assert finish(run).digest == baseline().digest


def test_more_than_f_live_byzantine_nodes_drop_the_safety_expectation() -> None:
    run = live()
    faults = FaultSwitch(run)
    until(run, 2_500_000)
    assert "control run" not in faults.switch(ALL["silent"], "v1")
    arrive(run)
    assert "the protocol tolerates 1; a control run" in faults.switch(ALL["silent"], "v2")
    arrive(run)
    assert run.scenario.expect.safety == "ignore"
    until(run, 3_000_000)
    faults.switch(ALL["silent"], "v1")
    faults.switch(ALL["silent"], "v2")
    result, alone = finish(run), unwatched(run.scenario)
    assert (result.digest, result.exit_code) == (alone.digest, alone.exit_code)


@pytest.mark.usefixtures("without_summary_runs")
def test_honest_set_is_recomputed_when_a_live_fault_changes_the_primary() -> None:
    byzantine = (
        '[[faults]]\nkind = "byzantine"\nbehaviour = "silent"\nnode = "primary"\nat = "3800ms"'
    )
    run = live(small(byzantine))
    until(run, 2_200_000)
    primary = run.simulation.world.primary().id
    FaultSwitch(run).switch(CRASH, primary)
    until(run, 3_900_000)
    arrive(run)
    until(run, 4_000_000)
    (turned,) = run.model.history.faults[-1].nodes
    assert turned != primary
    assert run.simulation.context.honest == {"v0", "v1", "v2", "v3"} - {turned}
    assert run.executions == 1
    assert finish(run).digest == unwatched(run.scenario).digest


def test_event_log_records_the_start_of_a_view_change() -> None:
    run = live()
    until(run, 2_200_000)
    started = [r for r in run.model.log if isinstance(r, Reached)]
    assert any(record.event == "view-change-started" for record in started)


@pytest.mark.parametrize(("first", "second"), [("silent", "equivocate"), ("crash", "amnesia")])
def test_live_fault_is_ended_only_by_choosing_the_same_fault(first: str, second: str) -> None:
    run = live()
    for step, name in enumerate((first, second, first), start=1):
        until(run, step * 100_000)
        FaultSwitch(run).switch(ALL[name], "v1")
        arrive(run)
    assert [fault.until for fault in run.live_faults] == [300_001, None]
    assert finish(run).digest == unwatched(run.scenario).digest


def test_missed_duty_of_the_specification_is_shown_as_a_liveness_failure() -> None:
    run = live()
    run.simulation = build(run.scenario, further=("specification",))
    run.simulation.suite.checks[-1].fail(1, "v0", 0, "a missed duty")
    assert [p.kind for p in properties(run) if p.breaches] == ["liveness"]
