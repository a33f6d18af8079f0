"""Whole runs in which a fault does nothing: the summary says why, and ``sometimes`` fails."""

import pytest
from msgspec.structs import replace

from chainsim.report.wording.outcome.concerns import idle_fault_phrases
from chainsim.report.wording.outcome.verdict import verdict
from chainsim.results.judging.outcome import outcome_of
from chainsim.results.values.summary import FaultLine, RunSummary
from chainsim.runs.build import build
from chainsim.runs.folder_writing.recorded import summarise
from chainsim.simulation.faults.idle import ONE_AT_A_TIME
from scenarios.loader import load_text
from tests.simulation.markets.market_day import down, pay, scenario, script

pytestmark = pytest.mark.slow

BASE = """
schema = 6
name = "idle"
calendar.day = "20s"
duration = "12s"
ends_with_work = true
validators = 4

[consensus]
signatures = "fast"
checkpoint_interval = 2
window = 4

[genesis]
include = "{genesis}"

[[workload]]
kind = "transfers"
arrivals = "even"
rate = "4/s"
stop = "3s"
"""
OBSERVERS = """
[[observers]]
id = "w1"
[[observers]]
id = "w2"
"""


def summary_of(text: str, genesis: str = "cash") -> RunSummary:
    scenario = load_text(BASE.format(genesis=genesis) + text, "idle")
    return summarise(scenario, build(scenario).run(), 0)


def faults(text: str, genesis: str = "cash") -> tuple[FaultLine, ...]:
    return summary_of(text, genesis).faults


def byzantine(behaviour: str, node: str = "v2", more: str = "") -> str:
    return f'[[faults]]\nkind = "byzantine"\nbehaviour = "{behaviour}"\nnode = "{node}"\n{more}\n'


def test_expecting_a_mangle_fault_to_take_effect_fails_if_it_matches_no_message() -> None:
    mangle = '[[faults]]\nkind = "mangle"\nto = "v3"\nsequence = {}\ndrop = true\nat = "0s"\n'
    expect = '[expect]\nsometimes = ["mangle"]\n'
    summary = summary_of(mangle.format(5000) + expect)
    assert summary.exit_code == 1
    (check,) = (check for check in summary.checks if check.name == "sometimes")
    assert "did nothing: no message matched" in check.detail
    assert summary_of(mangle.format(2) + expect).exit_code == 0


@pytest.mark.parametrize(
    "behaviour",
    [
        "equivocate",
        "censor",
        "delay-proposals",
        "reorder-transactions",
        "bad-block-time",
        "wrong-allotment",
        "bogus-new-view",
    ],
)
def test_a_primary_only_behaviour_on_a_backup_is_reported_as_idle(behaviour: str) -> None:
    (line,) = faults(byzantine(behaviour))
    assert (line.touched, line.nothing) == ({}, "never led")


@pytest.mark.parametrize(
    ("behaviour", "why"),
    [
        ("wrong-allotment", "it led, and proposed no allotment"),
        ("bogus-state", "it served no state, or no response was drawn for forgery"),
        ("false-proofs", "it served no light observer, or no response was drawn for forgery"),
    ],
)
def test_a_behaviour_that_never_triggers_reports_the_reason(behaviour: str, why: str) -> None:
    (line,) = faults(byzantine(behaviour, "v0"))
    assert line.nothing == why


@pytest.mark.parametrize(
    "behaviour",
    ["equivocate", "censor", "delay-proposals", "bad-block-time", "withhold", "silent", "twins"],
)
def test_a_byzantine_primary_reports_the_messages_it_affected(behaviour: str) -> None:
    (line,) = faults(byzantine(behaviour, "v0", 'for = "5s"\nat = "0s"'))
    assert sum(line.touched.values()) > 5
    assert not line.nothing


MANGLE = '[[faults]]\nkind = "mangle"\nat = "0s"\ndrop = true\ntype = "commit"\n'
PAUSE = '[[faults]]\nkind = "pause"\nnode = "v2"\n'
MOMENT = 'at = "1111ms"\nfor = "1us"'
NO_MESSAGE = "it had no message to send while the fault was active"


@pytest.mark.parametrize(
    ("text", "why"),
    [
        (byzantine("silent", more=MOMENT), NO_MESSAGE),
        (byzantine("equivocate", "v0", MOMENT), NO_MESSAGE),
        (
            f'{PAUSE}at = "0s"\nfor = "2s"\n' + byzantine("silent", more=MOMENT),
            "its process was paused",
        ),
        (
            byzantine("bogus-new-view", "v0"),
            "it changed none of the messages that it sent (checkpoint, ",
        ),
        (f"{MANGLE}nth = 9000", "fewer than 9000 messages matched"),
        (f'{PAUSE}when = {{ event = "executed", sequence = 1, count = 9 }}', "only 4 of 9 times"),
    ],
)
def test_the_reason_for_an_idle_fault_follows_from_what_was_observed(text: str, why: str) -> None:
    assert why in faults(text)[-1].nothing


def test_a_behaviour_on_a_crashed_validator_is_reported_as_idle() -> None:
    crash = '[[faults]]\nkind = "crash"\nnode = "v2"\nat = "0s"\n'
    told = faults(crash + byzantine("withhold"))
    assert [line.nothing for line in told if line.behaviour] == ["its process was down"]


def test_add_validator_counts_as_effective_only_if_the_ledger_accepts_it() -> None:
    add = '[[faults]]\nkind = "add-validator"\nnode = "{}"\nat = "{}"\n'
    first, second = faults(OBSERVERS + add.format("w1", "1s") + add.format("w2", "1s"))
    assert first.touched == {"changes of the committee": 1}
    assert second.nothing == f"refused by the ledger: E_STATE ({ONE_AT_A_TIME})"


def test_refused_additions_turn_the_closing_line_amber_and_keep_the_exit_code() -> None:
    add = '[[faults]]\nkind = "add-validator"\nnode = "{}"\nat = "1s"\n'
    observers = OBSERVERS + '[[observers]]\nid = "w3"\n'
    summary = summary_of(observers + "".join(map(add.format, ("w1", "w2", "w3"))))
    assert (summary.exit_code, outcome_of(summary).tone) == (0, "warning")
    assert summary.outcome is not None
    assert summary.outcome.concerns == ("idle-faults",)
    assert verdict(summary).startswith(
        "2 add-validator faults did nothing: refused by the ledger: E_STATE (only one change of "
        "the validator set can be in progress); no violation found: "
    )
    assert not outcome_of(replace(summary, ended="interrupted")).concerns


def test_a_repeated_fault_that_had_an_effect_once_leaves_the_closing_line_green() -> None:
    slow = 'kind = "slow-fsync"\nnode = "v1"\nfactor = 2\nat = "1s"\nfor = "1s"\nevery = "8s"'
    summary = summary_of(f"[[faults]]\n{slow}\n")
    assert [bool(line.nothing) for line in summary.faults] == [False, True]
    assert outcome_of(summary).tone == "good"


def test_summary_explains_the_commonest_ineffective_faults_and_only_counts_the_rest() -> None:
    lines = [FaultLine(kind="pause", nodes=(), from_us=0, nothing=reason) for reason in "abbcd"]
    assert [phrase.text for phrase in idle_fault_phrases(lines, 2)] == [
        "2 pause faults did nothing: b",
        "1 pause fault did nothing: a",
        "2 other faults did nothing",
    ]


REVOKE = """
[[validators]]
id = "sbp"
role = "central-bank"
[[validators]]
id = "pvara"
role = "licensor"
[[validators]]
id = "exchange-a"
role = "exchange"
[[validators]]
id = "bank-a"
role = "bank"
[[faults]]
kind = "revoke-licence"
node = "exchange-a"
at = "2s"
notice = "{}"
"""


@pytest.mark.parametrize("notice", ["1s", "0s"])
def test_revoke_licence_counts_as_effective_only_if_the_ledger_accepts_it(notice: str) -> None:
    text = BASE.format(genesis="market").replace("validators = 4\n", "") + REVOKE.format(notice)
    scenario = load_text(text, "idle")
    (line,) = summarise(scenario, build(scenario).run(), 0).faults
    if notice == "1s":
        assert line.touched == {"licences revoked": 1}
    else:
        assert line.nothing.startswith("refused by the ledger: E_EDGE (")


MALLORY = """
[[genesis.parties]]
id = "mallory"
role = "investor"
custodian = "dealer-a"
[[genesis.accounts]]
id = "mallory/cash"
owner = "mallory"
custodian = "dealer-a"
balance = ["1000000.00 PKR"]
"""


def test_a_client_attack_reports_the_number_of_messages_sent() -> None:
    flood = (
        MALLORY
        + '[[faults]]\nkind = "flood"\nnode = "mallory"\nrate = "10/s"\nat = "1s"\nfor = "1s"\n'
    )
    (line,) = faults(flood)
    assert line.touched == {"messages of an attack": 40}
    crash = '[[faults]]\nkind = "crash"\nnode = "mallory"\nat = "500ms"\nfor = "3s"\n'
    told = faults(flood + crash)
    assert [line.nothing for line in told if line.kind == "flood"] == ["its process was down"]


def test_a_fault_that_never_triggered_is_listed_in_the_summary() -> None:
    pause = '[[faults]]\nkind = "pause"\nnode = "v1"\nwhen = { event = "prepared", view = 7 }\n'
    summary = summary_of(pause)
    (line,) = summary.faults
    assert (line.began, line.touched) == (False, {})
    assert line.from_us == line.until_us == summary.virtual_time_us
    assert line.nothing == "what it waited for never happened"


@pytest.mark.parametrize("kind", ["slow", "slow-fsync"])
def test_a_slowdown_by_factor_one_is_reported_as_idle(kind: str) -> None:
    (line,) = faults(f'[[faults]]\nkind = "{kind}"\nnode = "v1"\nfactor = 1\nat = "0s"\n')
    assert (line.touched, line.nothing) == ({}, "its factor is 1")


def test_a_cut_that_is_the_reason_for_an_outage_has_an_effect_even_if_nothing_crosses_it() -> None:
    both = (
        down("treasury vault a b c cb", "8m", "14m").replace("crash", kind)
        for kind in ("crash", "isolate")
    )
    day = scenario(script(pay("9m", "c", "a")), *both, duration="20m")
    summary = summarise(day, build(day).run(), 0)
    assert [it.origin.reason.kind for it in summary.service.outages()] == ["clients-cut-off"]
    assert [line.nothing for line in summary.faults] == ["", ""]


def test_a_cut_that_makes_a_client_hold_back_its_step_has_an_effect() -> None:
    cut = down("b", "8m", "14m").replace("crash", "isolate")
    steps = script(pay("9m", "a", "b"), pay("10m", "b", "c"))
    day = scenario(steps, down("a", "8m", "12m"), cut, duration="20m")
    _, isolation = summarise(day, build(day).run(), 0).faults
    assert (set(isolation.touched), isolation.nothing) == ({"steps held back"}, "")
