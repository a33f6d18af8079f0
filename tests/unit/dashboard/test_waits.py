"""The dashboard counts waits and dates overloads as the summary does, and acknowledges commands."""

import pytest

from chainsim.dashboard.model.vitals import Health, network_of
from chainsim.dashboard.sentences.situation import time_words
from chainsim.results.values.measured import Measured, worth_showing
from chainsim.runs.live_business.live_rate import with_rate
from scenarios.loader import load_text
from tests.unit.dashboard.support import TEXT, box, ended, finish, paused, screen, small, until

pytestmark = pytest.mark.usefixtures("without_summary_runs")

SECOND = 1_000_000
PAYMENTS = """
schema = 6
parties = ["alice", "bob"]
consensus.signatures = "fast"
network.latency = "100ms"
faults = [{faults}]
steps = [{{ issue = "100 USD", to = "alice" }}, {payments}]
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("at", "faults", "is_long"),
    [('at = "3s", ', "", True), ("", "", False), ("", '"crash node=v0 at=2s"', True)],
)
def test_the_peak_wait_is_the_longest_wait_of_the_summary(at, faults, is_long) -> None:
    """Payments that are due at once queue at their sender. Without a time, none is late."""
    payments = ", ".join([f'{{ {at}pay = "1 USD", from = "alice", to = "bob" }}'] * 6)
    run = ended(load_text(PAYMENTS.format(faults=faults, payments=payments))).run
    requests = run.result.measures.tables.requests
    (peak_us,) = run.lanes.requests.waits_us([0, requests.end_us + 1])
    assert peak_us == max(map(requests.wait_us, requests.rows))
    assert (peak_us > SECOND) is is_long


@pytest.mark.slow
def test_payments_that_wait_for_their_turn_at_one_sender_are_no_overload() -> None:
    step = '{{ at = "{}ms", pay = "1 USD", from = "alice", to = "bob" }}'
    payments = ", ".join(step.format(3_000 + 100 * number) for number in range(20))
    app = ended(load_text(PAYMENTS.format(faults="", payments=payments)))
    assert app.scene().overloads == []


@pytest.mark.slow
def test_the_network_is_not_healthy_until_the_backlog_of_an_overload_has_cleared() -> None:
    # The time-out is so long that no request is late, and so the service is never saturated.
    stages = "[{for='1s',rate='5/s'},{for='4s',rate='28/s'},{for='9s',rate='5/s'}]"
    settings = ["faults=[]", "cpu.execute=50ms", "consensus.request_timeout=15s"]
    settings += [f"workload=[{{kind='requests',arrivals='even',stages={stages}}}]"]
    app, degraded_us = paused(load_text(TEXT, overrides=settings), 0), []
    moments_us = range(SECOND // 2, 15 * SECOND, SECOND // 2)
    for at_us in moments_us:
        until(app.run, at_us)
        if network_of(app.scene()).health is not Health.HEALTHY:
            degraded_us.append(at_us)
    ((live_from_us, _),) = app.scene().overloads
    ((spell,),) = (load.spells for load in finish(app.run).measures.tables.loads)
    assert not app.run.result.service.time_us("saturated")
    assert degraded_us == [us for us in moments_us if degraded_us[0] <= us <= degraded_us[-1]]
    assert abs(degraded_us[-1] - spell.cleared_us) < SECOND
    assert abs(live_from_us - spell.from_us) < SECOND
    assert app.scene().overloads == [(spell.from_us, spell.cleared_us)]


def test_a_quorum_that_is_lost_during_an_outage_is_dated_by_itself() -> None:
    faults = "faults=['crash node=v0 at=1s', 'crash node=v1 at=1500ms']"
    app = paused(load_text(TEXT, overrides=[faults]), 2 * SECOND)
    history = box(screen(app, 160, 48), "history")
    (outage,) = app.scene().outages
    assert f"{time_words(app.scene(), outage.from_us)} • service stopped to now" in history
    assert outage.from_us < 1_500_000
    assert "1.5 s • quorum lost to now" in history


def test_a_wait_of_at_least_no_time_is_not_shown() -> None:
    for value, count in ((0, 0), (1, 1)):
        figure = Measured("finality_p50", value, at_least=True)
        assert len(worth_showing({figure.name: figure})) == count


def test_a_command_is_acknowledged_before_its_work_and_so_are_keys_during_that_work() -> None:
    app, frames = paused(small(), SECOND // 2), []
    app.player.playing = True
    app.redraw = lambda: frames.append((app.run.executions, screen(app, 80, 24).splitlines()))
    for key in (*":rate 20", "enter"):
        app.press(key)
    ((executions, lines),) = frames
    assert (executions, app.run.executions) == (1, 2)
    assert lines[0].endswith("working")
    assert lines[-2] == " working on: rate 20"
    assert "executing again" in screen(app, 80, 24)
    confirmation = app.scene().footer
    app.press("+")
    assert app.scene().footer not in ("", confirmation)


def test_the_screen_says_that_it_works_while_the_results_are_worked_out() -> None:
    app, frames = paused(small(), 0), []
    app.player.playing = True
    app.redraw = lambda: frames.append((app.run.over, screen(app, 80, 24).splitlines()))
    result = finish(app.run)
    ((was_over, lines),) = frames
    assert not was_over
    assert lines[0].endswith("working")
    assert lines[-2] == " working on: the run's results"
    assert not app.scene().is_working
    assert result.digest == ended(small()).run.result.digest


@pytest.mark.parametrize(("per_second", "seconds"), [(20, 500), (200, 120), (2_000, 30)])
def test_a_typed_rate_is_planned_only_as_far_as_it_will_be_watched(per_second, seconds) -> None:
    scenario = load_text(TEXT, overrides=["faults=[]", "duration=45m"])
    _, part = with_rate(scenario, SECOND, per_second * 3_600)
    assert part.stop - part.start == seconds * SECOND
