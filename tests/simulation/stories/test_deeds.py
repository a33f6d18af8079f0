"""A run tells each Byzantine validator by what it did, and an attack by the waits during it."""

from functools import cache

import pytest
from msgspec import UNSET
from msgspec.structs import replace

from chainsim.dashboard.app import App
from chainsim.report.wording.summary.network_tables import fault_table
from chainsim.report.wording.summary.overview import overview_of
from chainsim.report.wording.summary.table import Row, Topic
from chainsim.results.judging.outcome import outcome_of
from chainsim.results.values.summary import RunSummary, from_json, to_json
from chainsim.runs.build import build
from chainsim.runs.folder_writing.recorded import summarise
from chainsim.support.text.quantities import plural, seconds
from tests.options import load, load_text
from tests.unit.cli.printed import told
from tests.unit.dashboard.support import live, note, screen, until, validator_rows

pytestmark = pytest.mark.slow

SECOND = 1_000_000
BOTH = pytest.mark.parametrize("protocol", ["pbft", "qbft"])
SCENARIO = """
schema = 6
name = "deeds"
calendar.day = "20s"
duration = "30s"
consensus = {{ protocol = "{protocol}", signatures = "fast" }}
network = {{ jitter = 0, latency = {{ kind = "constant", value = "10ms" }} }}
genesis.include = "cash"
workload = [
  {{ kind = "transfers", arrivals = "even", rate = "2/s", start = "1s", stop = "2500ms" }},
]
validators = {validators}
faults = [{faults}]
expect = {{ {expect} }}
"""


def byzantine(behaviour: str, *nodes: str, more: str = 'at = "0s"') -> str:
    return f'{{ kind = "byzantine", behaviour = "{behaviour}", nodes = {[*nodes]}, {more} }}'


@cache
def run(*faults: str, protocol: str = "pbft", validators: int = 4, expect: str = "") -> RunSummary:
    fields = {"protocol": protocol, "validators": validators, "expect": expect}
    scenario = load_text(SCENARIO.format(faults=", ".join(faults), **fields))
    return summarise(scenario, build(scenario, memoise=True).run(), 0)


def never_led(protocol: str = "pbft") -> RunSummary:
    return run(byzantine("equivocate", "v0", "v6"), protocol=protocol, validators=7)


@BOTH
def test_of_two_equivocators_only_the_one_that_led_is_told_as_acting(protocol: str) -> None:
    summary = never_led(protocol)
    assert "| v0 validator (leader) sent conflicting proposals" in told(summary)
    assert "faulty 1 of 7 validators (v0); the network tolerates 2 |" in told(summary)
    assert "no proof against" not in told(summary)
    assert "v6: it never led while" in fault_table(summary).rows[0][1].text
    (planned,), (drawn,) = summary.faults, summary.effective_faults
    assert (planned.nodes, planned.from_us) == (("v0", "v6"), 0)
    assert drawn.nodes == ("v0",)
    assert SECOND < drawn.from_us < SECOND + 50_000
    assert planned.what_each_did(summary.clock)[1] == "v6: it never led while the fault was active"
    assert from_json(to_json(summary).encode()).faults == summary.faults


@BOTH
def test_the_check_of_accusations_names_a_leader_whose_proposals_prove_its_guilt(
    protocol: str,
) -> None:
    (check,) = (it for it in never_led(protocol).checks if it.name == "no-honest-accused")
    assert check.detail == "only Byzantine validators were accused: v0"


def test_a_summary_without_deeds_accuses_no_member_of_a_group() -> None:
    summary = never_led()
    stored = replace(summary, faults=(replace(summary.faults[0], deeds=UNSET),))
    assert "sent conflicting proposals" not in told(stored)
    assert "who did what was not recorded" in told(stored)


@BOTH
def test_an_accomplice_without_a_conflict_has_no_effect_but_keeps_its_counts(protocol: str) -> None:
    summary = run(byzantine("accomplice", "v3"), protocol=protocol)
    (fault,) = summary.faults
    assert fault.touched
    assert (fault.nothing, fault.no_effect) == ("", "it never voted for two batches")
    assert (summary.exit_code, outcome_of(summary).concerns) == (0, ("idle-faults",))
    assert "faulty" not in told(summary)
    assert "fault of v3 at 0 s did nothing: it never voted for two batches" in told(summary)


def test_an_accomplice_that_keeps_back_a_vote_that_a_peer_lacks_is_told_as_withholding() -> None:
    lost = '{ kind = "mangle", from = "v3", drop = true, at = "0s", for = "1500ms" }'
    down = '{ kind = "crash", node = "v2", at = "0s", for = "9s" }'
    text = told(run(byzantine("accomplice", "v3"), lost, down))
    assert "v3 validator withheld messages from some validators" in text
    assert "no quorum 2 of 4 could vote, 3 needed (v2 down; v3 cut off) |" in text
    assert "no proof against v3 |" in text


def test_a_forgery_that_equals_the_original_is_no_attack() -> None:
    # Each batch has one request, so the reverse order is the same order.
    summary = run(byzantine("equivocate", "v0", more='changes = ["order"]'))
    assert summary.faults[0].no_effect == "it led, but never proposed two batches"


def test_a_follower_with_wrong_digests_is_not_told_as_swapping_proposals() -> None:
    assert "v2 validator sent altered messages" in told(run(byzantine("wrong-digest", "v2")))


@BOTH
def test_votes_that_a_coalition_signs_count_for_the_owner_of_the_key(protocol: str) -> None:
    down = '{ kind = "crash", node = "v6", at = "0s", for = "9s" }'
    summary = run(byzantine("collude", "v0", "v6"), down, protocol=protocol, validators=7)
    leader, member = summary.faults[0].deeds
    assert (leader.began_as_leader, member.began_as_leader) == (True, False)
    assert member.counts.keys() == {"conflicting"}
    assert member.first_us == leader.first_us


def test_deeds_have_virtual_times_even_if_the_clock_is_wrong() -> None:
    skew = '{ kind = "skew", node = "v2", by = "400ms", at = "0s" }'
    summary = run(byzantine("conflicting-votes", "v2"), skew)
    assert SECOND < summary.faults[0].deeds[0].first_us < SECOND + 50_000


SLOW = byzantine("delay-proposals", "v0", more='delay = "400ms"')


@BOTH
def test_a_slowing_attack_is_told_with_the_waits_during_it(protocol: str) -> None:
    summary = run(SLOW, protocol=protocol)
    during = summary.highlights.attack_waits.during
    assert during.max > 400_000
    figures = f"median {seconds(during.p50)}, longest {seconds(during.max)}"
    requests = plural(during.requests, "request")
    assert f"waits {requests} during and just after the attack: {figures} |" in told(summary)


@BOTH
def test_a_slowing_attack_is_compared_with_the_run_without_faults(protocol: str) -> None:
    summary = run(SLOW, protocol=protocol, expect='beside = "undisturbed"')
    waits = summary.highlights.attack_waits
    assert waits.undisturbed.requests == waits.during.requests
    assert waits.undisturbed.max < 100_000 < 400_000 < waits.during.max
    usual = f"{seconds(waits.undisturbed.p50)} and {seconds(waits.undisturbed.max)}"
    assert f"longest {seconds(waits.during.max)}; without the faults {usual} |" in told(summary)


def test_the_waits_of_a_short_attack_leave_out_the_requests_after_it() -> None:
    summary = run(
        byzantine("delay-proposals", "v0", more='delay = "200ms", at = "0s", for = "1400ms"')
    )
    waits = summary.highlights.attack_waits
    assert (waits.during.requests, summary.transactions.final) == (1, 3)


def test_the_waits_of_an_attack_include_the_change_of_leader_after_its_last_act() -> None:
    scenario = load("sandbox", ["--fault=equivocate", "duration=21s", "workload[0].arrivals=even"])
    summary = summarise(scenario, build(scenario).run(), 0)
    assert summary.faults[0].deeds[0].last_us < summary.service.longest_outage().from_us
    assert summary.highlights.attack_waits.during.max > 4 * SECOND


def test_an_attack_that_slows_nothing_has_the_usual_waits() -> None:
    summary = run(byzantine("false-reply", "v3"), expect='beside = "undisturbed"')
    waits = summary.highlights.attack_waits
    assert waits.during.max == pytest.approx(waits.undisturbed.max, rel=0.05)
    assert "; without the faults " in told(summary)


@pytest.mark.parametrize(
    ("event", "deed"),
    [
        ("disk-repaired", "found and discarded damaged data on restarting"),
        ("state-piece-refused", "rejected wrong pieces of the ledger while catching up"),
    ],
)
def test_a_validator_that_repaired_itself_has_a_row(event: str, deed: str) -> None:
    summary = never_led()
    repaired = replace(summary, highlights=replace(summary.highlights, repairs={event: ("v2",)}))
    assert Row("repair", f"v2 {deed}", Topic.ROUTINE) in overview_of(repaired).details


def test_the_dashboard_shows_the_deeds_of_each_validator_while_the_fault_is_active() -> None:
    faults = byzantine("equivocate", "v0", "v6")
    text = SCENARIO.format(faults=faults, protocol="pbft", validators=7, expect="")
    app = App(live(load_text(text)), 1_000)
    until(app.run, SECOND + 200_000)
    frame = screen(app, 170, 45)
    assert "v0 sent conflicting proposals to different validators. v6 made no attack" in note(
        app, "ATTACK", (170, 45)
    )
    assert [state for state, _ in validator_rows(frame).values()] == [
        "Byzantine",
        *["votes"] * 5,
        "Byzantine, no attack yet",
    ]


@pytest.mark.parametrize(("second_at", "is_told"), [("0s", True), ("2s", False)])
def test_too_many_attackers_at_one_time_are_told_although_no_rule_broke(second_at, is_told) -> None:
    first = byzantine("false-reply", "v1", more='at = "0s", until = "1800ms"')
    second = byzantine("false-reply", "v2", more=f'at = "{second_at}"')
    summary = run(first, second, expect='safety = "ignore"')
    row = Row("faulty", "2 of 4 validators (v1, v2); the network tolerates 1")
    assert (row in overview_of(summary).figures) is is_told
    assert ("faulty 1 of 4 validators (v1)" in told(summary)) is not is_told
