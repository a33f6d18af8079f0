"""A run reports its changes of settings, and judges each wait by the settings of its time."""

import json
from pathlib import Path

import pytest
from bokeh.plotting import figure

import chainsim
from chainsim.report.pages.backdrop import mark_settings_changes
from chainsim.report.replay.observed import observe
from chainsim.report.wording.names import names_of
from chainsim.report.wording.outcome.verdict import verdict
from chainsim.report.wording.summary.events import event_rows
from chainsim.report.wording.summary.figure_texts import GAP
from chainsim.report.wording.summary.overview import overview_of
from chainsim.report.wording.summary.validator_rows import faulty_validators
from chainsim.results.values.settings_changes import ChangedSetting
from chainsim.results.values.summary import from_json, to_json
from tests.cases import sized

# Some tests ask for a single leader or too short a time-out, of which the loader warns.
pytestmark = [
    pytest.mark.slow,
    pytest.mark.filterwarnings("ignore::chainsim.ScenarioWarning"),
    pytest.mark.usefixtures("without_trials"),
]

SECOND = 1_000_000
PROTOCOLS = pytest.mark.parametrize("protocol", ["pbft", "qbft"])
PAYMENTS = {"kind": "transfers", "rate": "2/s", "stop": "30s", "arrivals": "even"}
RARE_BLOCKS = {"block_interval": "5m", "request_timeout": "15m", "view_change_timeout": "15m"}


def summary_of(changes, *faults, load=PAYMENTS, consensus=(), **fields):
    """Run payments, with a ``configure`` at each of the seconds in ``changes``."""
    steps = [{"at": f"{at}s", "by": "v2", "configure": change} for at, change in changes.items()]
    scenario = {
        "duration": "60s",
        "consensus": {"signatures": "fast", **dict(consensus)},
        "workload": [load],
        "steps": steps,
        "faults": list(faults),
    }
    return chainsim.run(scenario | fields).summary


def rows_of(summary, *labels):
    return [(row.label, row.text) for row in overview_of(summary).figures if row.label in labels]


def test_every_request_counts_before_across_or_after_the_change(shipped_run):
    summary = shipped_run("take-back-the-lead")
    (change,) = summary.settings_changes
    assert change.settings == (
        ChangedSetting("leaders", (), ("ministry", "central-bank", "regulator")),
    )
    assert 10 * SECOND < change.accepted_us < change.at_us == change.before.until_us
    before, across, after = change.before.waits, change.spanning, change.after.waits
    assert before.requests + across.requests + after.requests == 246
    assert before.p50 > SECOND > 3 * after.max
    assert summary.highlights.reconfigurations == ()
    stored = to_json(summary)
    assert from_json(stored.encode()).settings_changes == (change,)
    assert json.loads(stored)["highlights"]["settings_changes"][0]["at_us"] == change.at_us
    timeline = overview_of(summary).timeline
    (lane,) = timeline.settings
    assert lane.what == "leaders from all to [ministry, central-bank, regulator]"
    assert timeline.states(summary, lane, 60).index("changed") == change.at_us // SECOND
    assert [row.event for row in event_rows(summary, names_of(summary, None))] == ["settings"]


@pytest.mark.usefixtures("without_summary_runs")
def test_several_changes_share_their_periods_and_each_stop_counts_once():
    changes = {5: {"request_timeout": "1s"}, 15: {"request_timeout": "3s"}}
    changes[40] = {"block_max_bytes": 9000, "block_max_txs": 200}
    summary = summary_of(changes, "crash node=v0 at=10s")
    first, second, third = summary.settings_changes
    assert second.settings == (ChangedSetting("request_timeout_us", SECOND, 3 * SECOND),)
    assert third.settings == (
        ChangedSetting("block_max_txs", 200, 200),
        ChangedSetting("block_max_bytes", None, 9000),
    )
    assert (first.after, second.after) == (second.before, third.before)
    periods = first.before, first.after, second.after, third.after
    assert [period.stops for period in periods] == [0, 1, 0, 0]
    assert first.after.stopped_us == summary.service.longest_outage().length_us
    assert third.after.waits is third.spanning is None
    assert rows_of(summary, "after")[-1][1].endswith(": no request; no stop")
    (lane,) = overview_of(summary).timeline.settings
    assert lane.what == "3 changes of request_timeout, block_max_txs and block_max_bytes"


def test_a_change_that_never_took_effect_is_a_warning_without_a_comparison():
    # The change is executed after four message trips, and needs four more to take effect.
    slow = {"latency": {"kind": "constant", "value": "100ms"}}
    change, load = {5: {"block_max_txs": 9}}, PAYMENTS | {"stop": "3s"}
    summary = summary_of(change, "crash node=v0,v1 at=5600ms", load=load, network=slow)
    (change,) = summary.settings_changes
    assert change.at_us is change.before is change.after is None
    assert overview_of(summary).timeline.settings == []
    ((label, text),) = rows_of(summary, "settings", "before", "after")
    assert label == "settings"
    assert "but never in force: block_max_txs from " in text


@PROTOCOLS
def test_a_longer_block_interval_is_neither_an_outage_nor_a_delay(protocol):
    slower = {"block_interval": "5s", "request_timeout": "12s", "view_change_timeout": "12s"}
    load = PAYMENTS | {"stop": "50s"}
    summary = summary_of({5: slower}, load=load, consensus={"protocol": protocol}, duration="90s")
    assert summary.settings_changes[0].after.waits.max > 4 * SECOND
    assert {period.state for period in summary.service.periods} == {"serving"}
    assert not any(line.delayed for line in summary.money.totals)


@pytest.mark.usefixtures("without_summary_runs")
def test_empty_blocks_that_slowly_fill_an_idle_epoch_are_no_outage():
    # v1 proposes the same empty block each time, after a round that the crashed v0 loses.
    listed = {"protocol": "qbft", "leaders": ["v0", "v1"], "request_timeout": "1s"}
    change, load = {10: {"block_max_txs": 9}}, PAYMENTS | {"stop": "3s"}
    summary = summary_of(change, "crash node=v0 at=5s", load=load, consensus=listed)
    (change,) = summary.settings_changes
    assert change.at_us - change.accepted_us > 10 * SECOND
    assert overview_of(summary).timeline.settings[0].when.startswith("accepted at 00:00:11, in")
    assert all(outage.from_us < change.accepted_us for outage in summary.service.outages())


@pytest.mark.usefixtures("without_summary_runs")
def test_a_change_that_waits_through_a_stop_counts_among_the_waits():
    change, load = {10: {"block_max_txs": 9}}, PAYMENTS | {"stop": "3s"}
    summary = summary_of(change, "crash node=v0 at=5s", load=load)
    (change,) = summary.settings_changes
    waits = filter(None, (change.before.waits, change.spanning))
    assert max(each.max for each in waits) >= change.before.stopped_us > SECOND


def test_the_summary_names_who_was_admitted_as_well_as_who_was_removed():
    steps = [{"at": "1s", "admit": "new"}, {"expel": "v0"}]
    summary = summary_of({}, load=PAYMENTS | {"stop": "3s"}, steps=steps)
    ((_, text),) = rows_of(summary, "validators")
    assert sorted(text.split(GAP)) == ["new admitted", "v0 removed"]


@pytest.mark.usefixtures("without_summary_runs")
def test_a_cheat_is_compared_with_the_set_in_which_it_cheated():
    steps = [{"at": "10s", "by": "v2", "expel": "v6"}]
    faults = (
        "crash node=v6 at=1s",
        {"kind": "byzantine", "node": "v0", "behaviour": "censor", "at": "2s"},
    )
    summary = summary_of({}, *faults, load=PAYMENTS | {"stop": "8s"}, steps=steps, validators=7)
    assert len(summary.service.voters.sets[-1].members) == 6
    assert faulty_validators(summary, None).row.text == (
        "1 of 7 validators (v0); the network tolerates 2; at that time, v6 could not vote"
    )


@pytest.mark.usefixtures("without_summary_runs")
def test_a_censor_that_leads_a_round_without_proposing_is_charged_with_the_wait():
    # The crashed v0 loses round 0, and v1 has nothing to propose in round 1 but its victim's step.
    censor = {"kind": "byzantine", "node": "v1", "behaviour": "censor"}
    steps = [{"at": "5s", "pay": "1 USD", "from": "alice", "to": "bob"}]
    parties = [{"id": id_, "role": "bank", "balance": ["9 USD"]} for id_ in ("alice", "bob")]
    genesis = {"include": "none", "currencies": ["USD"], "parties": parties}
    fields = {"workload": [], "steps": steps, "validators": 7, "genesis": genesis}
    summary = summary_of({}, "crash node=v0", censor, consensus={"protocol": "qbft"}, **fields)
    (entry,) = (entry for fault in summary.faults for entry in fault.censored or ())
    assert entry.count == 1
    assert entry.wait_us > 5 * SECOND


@pytest.mark.usefixtures("without_summary_runs")
def test_passing_over_a_crashed_proposer_while_an_epoch_is_filled_is_no_stop():
    load = PAYMENTS | {"rate": "10/s", "stop": "12s"}
    slow = {"latency": {"kind": "constant", "value": "30ms"}}
    fields = {"load": load, "network": slow, "consensus": {"protocol": "qbft"}}
    summary = summary_of({6: {"block_max_txs": 99}}, "crash node=v0 at=1s", **fields)
    (change,) = summary.settings_changes
    assert change.before.stops > 0
    assert all(outage.length_us > SECOND for outage in summary.service.outages())


@pytest.mark.usefixtures("without_summary_runs")
def test_the_report_draws_the_change_on_its_charts(tmp_path):
    brief = {"consensus.signatures": "fast", "workload[0].stop": "16s"}
    run = chainsim.run("take-back-the-lead", brief, out=tmp_path)
    observed = observe(run.scenario, Path(run.summary.run_dir))
    chart = figure()
    (change,) = run.summary.settings_changes
    assert mark_settings_changes(chart, observed, 0, 1) == [pytest.approx(change.at_us / SECOND)]
    (line,) = chart.select(name="settings")
    assert line.data_source.data["text"][0].startswith("leaders from all to ")


@pytest.mark.usefixtures("without_summary_runs")
def test_a_delay_counts_by_the_time_out_of_its_own_epoch():
    patient = {"request_timeout": "20s", "view_change_timeout": "20s"}
    load = PAYMENTS | {"stop": "12s"}
    before = summary_of({20: patient}, "crash node=v0 at=5s", load=load)
    after = summary_of({3: patient}, "pause node=v0 at=10s for=5s", load=load)
    assert any(line.delayed for line in before.money.totals)
    assert not any(line.delayed for line in after.money.totals)


@pytest.mark.usefixtures("without_summary_runs")
@PROTOCOLS
def test_a_failover_under_a_longer_time_out_is_not_blamed_on_doubling(protocol):
    patient = {"request_timeout": "9s", "view_change_timeout": "9s"}
    fields = {"consensus": {"protocol": protocol}, "load": PAYMENTS | {"stop": "12s"}}
    summary = summary_of({3: patient}, "crash node=leader at=10s", **fields)
    assert summary.service.longest_outage().length_us > 8 * SECOND
    assert not any(outage.doubled for outage in summary.service.outages())


@pytest.mark.parametrize(
    ("kind", "is_changed"),
    [("transfers", True), ("requests", True), *sized([], [("transfers", False)])],
)
def test_requests_that_still_wait_for_a_rare_block_are_the_first_concern(kind, is_changed):
    changes, first = ({5: RARE_BLOCKS}, {}) if is_changed else ({}, RARE_BLOCKS)
    summary = summary_of(changes, load=PAYMENTS | {"kind": kind}, consensus=first)
    assert summary.transactions.long_open == summary.transactions.open > 0
    assert (summary.outcome.tone, summary.outcome.concerns) == ("warning", ("unanswered",))
    assert f"{summary.transactions.open} requests still had no result" in verdict(summary)


def test_a_longer_load_shows_that_rare_blocks_can_not_serve_the_requests():
    summary = summary_of(
        {}, load=PAYMENTS | {"kind": "requests"}, consensus=RARE_BLOCKS, validators=1
    )
    assert (summary.outcome.tone, summary.outcome.concerns) == ("warning", ("behind",))


def test_requests_that_are_merely_under_way_at_the_end_are_no_concern():
    summary = summary_of({}, load=PAYMENTS | {"rate": "100/s", "stop": "2s"}, duration="2s")
    assert summary.transactions.open > 0
    assert summary.outcome.concerns == ()


@pytest.mark.usefixtures("without_summary_runs")
@pytest.mark.parametrize("stop", ["3s", "30s"], ids=["no payment is open", "payments are open"])
def test_an_unfinished_change_says_how_far_it_got(stop):
    changes = {3: {"leaders": ["v3"]}, 20: {"leaders": "all"}, 25: {"block_max_txs": 9}}
    load = PAYMENTS | {"rate": "1/s", "stop": stop}
    summary = summary_of(changes, "crash node=v3 at=10s", load=load, duration="30s")
    assert [line.step.reason for line in summary.expectations if line.step] == [
        "it was sent at 00:00:20, but no block with it was executed",
        "it was never sent",
    ]


def test_a_growing_network_states_both_sizes_and_the_time_of_its_stop():
    steps = [{"at": "1s", "admit": "second"}, {"admit": "third"}]
    summary = summary_of({}, load=PAYMENTS | {"stop": "6s"}, steps=steps, validators=1)
    assert "1 to 3 validators under" in repr(overview_of(summary))
    ((_, text),) = rows_of(summary, "no quorum")
    assert " ms from " in text


def handovers(summary):
    return [(each.origin.state, each.origin.reason.handed_by) for each in summary.service.outages()]


@pytest.mark.usefixtures("without_summary_runs")
def test_a_stop_names_the_admission_that_returned_the_lead_under_older_rules():
    steps = [{"at": "15s", "by": "v2", "admit": "new"}]
    # Old version: only rules up to 11 let an admission return the lead.
    older = {"validators": 6, "genesis": {"rules_version": 11}}
    summary = summary_of({}, "crash node=v0 at=2s", steps=steps, **older)
    assert handovers(summary) == [("changing-leader", ""), ("changing-leader", "validators")]
    ((_, text),) = rows_of(summary, "new epoch")
    assert text.endswith("v0 was down, after a change of the validators gave the lead to v0")


@pytest.mark.usefixtures("without_summary_runs")
def test_a_stop_names_the_new_list_only_if_its_leader_was_out_already():
    change, load = {10: {"leaders": ["v3", "v1"]}}, PAYMENTS | {"stop": "22s"}
    early = summary_of(change, "crash node=v3 at=2s", load=load)
    assert handovers(early) == [("changing-leader", "settings")]
    assert (early.settings_changes[0].before.stops, early.settings_changes[0].after.stops) == (0, 1)
    late = summary_of(change, "crash node=v3 at=20s", load=load)
    assert handovers(late) == [("changing-leader", "")]


@pytest.mark.usefixtures("without_summary_runs")
@PROTOCOLS
def test_a_list_of_one_crashed_leader_is_named_and_its_waits_are_lower_bounds(protocol):
    listed = {"protocol": protocol, "leaders": ["v0", "v1"]}
    fields = {"consensus": listed, "load": PAYMENTS | {"stop": "14s"}, "duration": "20s"}
    summary = summary_of({10: {"leaders": ["v3"]}}, "crash node=v3 at=2s", **fields)
    assert handovers(summary) == [("no-leader", "settings")]
    waits = summary.settings_changes[0].after.waits
    assert waits.open == waits.requests > 0
    assert "median at least " in rows_of(summary, "after")[0][1]
    ((_, text),) = rows_of(summary, "leaders")
    assert text.startswith("at first, only v0, v1 could lead; from ")
    assert text.endswith(" only v3")
