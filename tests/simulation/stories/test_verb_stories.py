"""A summary tells verbs as the user wrote them, and faults as they turned out."""

import re

import pytest
from msgspec.structs import replace

import chainsim
from chainsim.report.wording.summary.money_tables import objective_table
from chainsim.report.wording.summary.overview import overview_of
from chainsim.runs.build import build
from chainsim.runs.folder_writing.recorded import summarise
from scenarios.loader import load_text
from tests.points import WITH_BASELINE
from tests.simulation.stories.event_table import events
from tests.unit.cli.printed import told

pytestmark = pytest.mark.slow

MARKET = """
schema = 6
name = "market"
validators = [
  { id = "v0", city = "south" }, { id = "v1", city = "south" },
  { id = "v2", city = "north" }, { id = "v3", city = "north" },
]
network.latency = { kind = "constant", value = "5ms" }
duration = "200s"
calendar.start = 2027-03-01
[genesis]
include = "none"
currencies = ["USD"]
policies.programme_cap = "5000 USD"
parties = [
  { id = "ministry", role = "ministry", city = "south" },
  { id = "cb", role = "central-bank", city = "south" },
  { id = "regulator", role = "licensor", city = "south" },
  { id = "vault", role = "vault", city = "south" },
  { id = "east", role = "exchange", city = "south", balance = [] },
  { id = "ann", role = "investor", city = "south", custodian = "east", balance = ["9000 USD"] },
  { id = "bob", role = "bank", city = "south", balance = ["500 USD"] },
]
series = [
  { id = "BOND", instrument = "bond", coupon = "5%", maturity_date = 2030-03-01 },
  { id = "WHEAT", instrument = "commodity", unit = "bushels" },
]
"""
ISSUE = '{ issue = "1000 USD BOND", to = "ann" }'
SELL = '{ at = "10s", sell = "100 USD BOND", from = "ann", to = "bob", for = "99 USD" }'
PAY = '{ at = "30s", pay = "1 USD", from = "ann", to = "bob" }'


def market(*steps, faults=""):
    return f"steps = [{', '.join(steps)}]\nfaults = [{faults}]{MARKET}"


def run(*steps, faults="", overrides=()):
    scenario = load_text(market(*steps, faults=faults), overrides=overrides)
    return summarise(scenario, build(scenario).run(), 0)


def test_each_verb_counts_once_and_its_preliminary_steps_stay_out():
    wheat = '{ issue = "400 bushels WHEAT", to = "ann", price = 5 }'
    summary = run(ISSUE, wheat, SELL, PAY, '{ redeem = "1 bushel WHEAT", from = "ann" }')
    assert "settled 5 of 5" in told(summary)
    assert events(summary) == []
    assert {"allotment", "mint", "burn"} < {total.kind for total in summary.money.details.totals}
    assert any(it.name.startswith("issue 400 bushels WHEAT to") for it in summary.expectations)


def test_a_refusal_names_its_verb_and_its_limit():
    too_much = '{ issue = "4000 bushels WHEAT", to = "ann", price = 5, expect_code = "E_CAP" }'
    summary = run(too_much, '{ expel = "v3" }')
    issue, expulsion = events(summary)
    assert re.fullmatch(r"refused issue .*: the programme's cap would have been exceeded", issue)
    assert re.fullmatch(r"refused expulsion .*: four validators must remain", expulsion)
    text = told(summary)
    assert 'The step "expel v3" failed because four validators must remain, so' in text
    assert "E_QUORUM" not in overview_of(summary).opening


def test_objectives_are_omitted_only_after_brief_and_harmless_outages():
    crash = '{ kind = "crash", node = "city:north", at = "9s", until = "60s" }'
    summary = run(ISSUE, SELL, faults=crash)
    assert "down, 00:00:09 to 00:01:00 |" in told(summary)
    assert "no quorum 2 of 4 could vote, 3 needed (v2, v3 down) |" in told(summary)
    recovery = overview_of(summary).story.recovery
    assert [objective.is_met for objective in recovery.objectives] == [True, True]
    assert not objective_table(summary, recovery).rows
    doubts = {"longest_us": 60_000_000, "is_extended": True, "completed": None}
    for field, value in doubts.items():
        assert len(objective_table(summary, replace(recovery, **{field: value})).rows) == 2


def test_a_restart_ends_a_crash_only_for_its_own_node():
    faults = '{ kind = "crash", node = "city:north", at = "4s", until = "22s" }, '
    summary = run(PAY, faults=faults + '{ kind = "restart", node = "v2", at = "12s" }')
    assert "v2 validator down, 00:00:04 to 00:00:12" in told(summary)
    assert "v3 validator down, 00:00:04 to 00:00:22" in told(summary)


def test_a_revoked_licence_is_the_cause_of_the_refusals_of_its_investors():
    fault = '{ kind = "revoke-licence", node = "east", at = "5s" }'
    summary = run(ISSUE, SELL, PAY, faults=fault, overrides=[WITH_BASELINE])
    assert set(summary.changes.by_cause) == {"fault"}
    assert "ecause a fault revoked a licence" in told(summary)


def test_a_held_step_names_the_absent_party_and_the_step_that_it_waited_for(tmp_path):
    file = tmp_path / "market.toml"
    crash = '{ kind = "crash", node = "bob", at = "9s", for = "100s" }'
    file.write_text(market(ISSUE, SELL, faults=crash))
    shown = " ".join(repr(chainsim.run(file, out=tmp_path / "run").chain.find("ann#3")).split())
    assert "for the absent party bob and for the step bob#1 (DVP_ACCEPT)" in shown


def test_a_planned_admission_is_told_apart_from_the_faults():
    crash = '{ kind = "crash", node = "v3", at = "20s", for = "5s" }'
    summary = run('{ admit = "east" }', PAY, faults=crash)
    story, validators_row = told(summary).split("validators east admitted")
    assert "east" not in story + validators_row
    assert events(summary) == ["membership | east joined the validators: quorum 4 of 5"]


def test_a_verb_that_escapes_an_order_opens_the_summary():
    crash = '{ kind = "crash", node = "regulator", at = "5s", for = "90s" }'
    summary = run(
        '{ at = "20s", freeze = "ann", by = "regulator" }',
        PAY,
        faults=crash,
        overrides=[WITH_BASELINE],
    )
    assert told(summary).startswith("1.00 USD escaped a freeze")
    assert [receipt.type for receipt in summary.changes.receipts] == ["TRANSFER"]
