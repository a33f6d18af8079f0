"""Checks, story and dashboard follow who takes part in a run, and who is still honest."""

import re

import pytest

import chainsim
from chainsim.dashboard.actions.commands import execute
from chainsim.dashboard.app import App
from chainsim.dashboard.model.notices import Notice
from chainsim.runs.assembly.byzantine_validators import find_byzantine_validators
from chainsim.runs.build import build
from chainsim.runs.folder_writing.recorded import summarise
from chainsim.runs.play import Play
from consensus.common.ballot import Ballot
from consensus.pbft.normal_case import NormalCase
from scenarios.loader import load_text
from tests.cases import sized
from tests.mutants.edits import table
from tests.properties.governed_markets import governed_market
from tests.simulation.stories.event_table import events
from tests.unit.cli.printed import told
from tests.unit.dashboard.support import (
    arrive,
    cause,
    finish,
    live,
    screen,
    small,
    tile,
    until,
    unwatched,
)

pytestmark = pytest.mark.slow

MARKET = """
schema = 6
name = "roster"
duration = "60s"
consensus = {{ signatures = "fast", checkpoint_interval = 1, window = 8 }}
validators = [{{ id = "ministry" }}, {{ id = "bank" }}, {{ id = "north" }}, {{ id = "south" }}]
steps = [{steps}]
faults = [{faults}]

[genesis]
include = "none"
currencies = ["USD"]
parties = [
  {{ id = "ministry", role = "ministry" }},
  {{ id = "bank", role = "central-bank" }},
  {{ id = "regulator", role = "licensor" }},
  {{ id = "registrar", role = "registrar" }},
  {{ id = "north", role = "exchange", balance = ["1000.00 USD"] }},
  {{ id = "south", role = "exchange", balance = ["1000.00 USD"] }},
]
"""
ADMIT = '{ admit = "east" },'
ONBOARD = '{ onboard = "east", as = "exchange", country = "SG" },'
PAY = '{ at = "5s", pay = "1.00 USD", from = "north", to = "south" },'
TWO_VOTES = '{ kind = "byzantine", node = "north", behaviour = "conflicting-votes", at = "4s" },'


def market(steps, faults=""):
    return load_text(MARKET.format(steps=steps, faults=faults))


def planted(owner, method, old, new):
    return table(1, [("edited", "safety", ((owner, method, old, new),))])[1].apply()


def overlooks_conflicts(node):
    test = "known.digest !="
    return planted(Ballot, "take", f"if {test}", f"if core.id != {node!r} and {test}")


def failures(result):
    return {check.name: check.findings[0].node for check in result.checks if not check.ok}


def checked(scenario):
    return build(scenario, plain=True, further=("specification",)).run()


def test_a_newcomer_that_overlooks_conflicting_votes_is_caught():
    scenario = market(ADMIT + PAY * 3, TWO_VOTES)
    assert failures(checked(scenario)) == {}
    with overlooks_conflicts("east"):
        assert failures(checked(scenario)) == {"liveness": "east"}


def prepares_too_early(node):
    quorum = "core.committee.quorum - 1"
    return planted(NormalCase, "_check_prepared", quorum, f"1 if core.id == {node!r} else {quorum}")


@pytest.mark.parametrize("node", ["east", "north"], ids=["newcomer", "before-it-turns"])
def test_a_validator_that_prepares_without_a_quorum_is_caught(node):
    with prepares_too_early(node):
        assert failures(checked(market(ADMIT + PAY, TWO_VOTES)))["specification"] == node


def test_the_checks_allow_for_the_distance_of_a_newcomer():
    text = MARKET.format(steps='{ admit = "east", city = "london" }', faults="")
    simulation = build(load_text(text))
    before_us = simulation.context.delay_us
    assert failures(simulation.run()) == {}
    assert simulation.context.delay_us > before_us


def test_a_typed_byzantine_fault_switches_on_the_check_of_reports():
    with overlooks_conflicts("south"):
        run = live(market(PAY * 3))
        until(run, 4_000_000)
        execute(run, "byzantine node=north behaviour=conflicting-votes", None)
        assert failures(finish(run)) == {"liveness": "south"}


@pytest.mark.parametrize(
    "fault",
    [
        "node=v2 behaviour=twins",
        "nodes=v1,v2 behaviour=collude",
        *sized([], ["behaviour=equivocate"]),
    ],
)
def test_a_typed_byzantine_fault_gives_the_result_of_its_file_in_one_execution(fault):
    run = live()
    until(run, 2_500_000)
    execute(run, f"byzantine {fault}", None)
    typed, saved = finish(run), unwatched(run.scenario)
    assert run.executions == 1
    for field in ("digest", "checks", "fork", "faults", "culprits", "exit_code"):
        assert getattr(typed, field) == getattr(saved, field), field


LATER_PRIMARY = (
    '[[faults]]\nkind = "byzantine"\nbehaviour = "silent"\nnode = "primary"\nat = "0.5s"'
)


def test_a_fault_of_a_later_primary_costs_no_further_execution(monkeypatch):
    monkeypatch.setattr(Play, "_dry_run", lambda *_: pytest.fail("it made a dry run"))
    run = live(small(LATER_PRIMARY))
    until(run, 100_000)
    execute(run, "pay 1 PKR from dealer-a to dealer-b", None)
    assert finish(run).digest == unwatched(run.scenario).digest
    assert run.executions == 1


def test_the_dry_run_stops_once_it_knows_the_byzantine_validators():
    scenario, stops_us = small(LATER_PRIMARY), []

    def dry_run(recorder, is_resolved):
        world = build(scenario, recorder).world
        world.run(scenario.duration, stop=is_resolved)
        stops_us.append(world.now_us)

    assert find_byzantine_validators(build(scenario).world, scenario, dry_run) == {"v0"}
    assert stops_us[0] < 600_000


def text_and_notices(scenario):
    """The summary with the rows of business events, and the dashboard's notices."""
    run = live(scenario)
    summary = summarise(scenario, finish(run), 0)
    story = "\n".join((told(summary, scenario), *events(summary, scenario)))
    notices = [record.text for record in run.model.news if isinstance(record, Notice)]
    return story, [text for text in notices if text != "has caught up"]


def test_a_seat_that_a_revocation_took_is_told_after_it_and_not_with_the_faults():
    crash = '{ kind = "crash", node = "south", at = "20s" }'
    story, _ = text_and_notices(
        market(
            ONBOARD + '{ license = "east" },' + ADMIT + '{ at = "25s", revoke = "south" }', crash
        )
    )
    assert story.index("revoked the licence of south") < story.index("south left the validators")


def test_each_change_of_permission_is_told_once():
    steps = ONBOARD + '{ license = "east" },' + ADMIT
    steps += '{ suspend = "east" }, { license = "east" }, { revoke = "south" }'
    story, notices = text_and_notices(market(steps))
    assert notices == [
        "the regulator licensed east",
        "east joined the validators: quorum 4 of 5",
        "the regulator suspended the licence of east",
        "the regulator reinstated the licence of east",
        "the regulator revoked the licence of south",
        "south left the validators: quorum 3 of 4",
    ]
    assert re.findall(r"(?:licence|membership) \| (.*)", story) == notices
    assert story.count("regulator") == 4
    assert story.count("the validators") == 2
    assert "never caught up" not in story
    assert "fetched the ledger's state" not in story


def test_a_certificate_and_a_later_licence_are_two_changes():
    steps = ONBOARD + '{ license = "east", as = "noc" }, { license = "east" }'
    assert text_and_notices(market(steps))[1] == [
        "the regulator gave east a no-objection certificate",
        "the regulator licensed east",
    ]


def test_a_revocation_by_a_fault_is_told_once():
    fault = '{ kind = "revoke-licence", node = "south", at = "6s" }'
    story, notices = text_and_notices(market(PAY, fault))
    assert notices == ["the regulator revoked the licence of south"]
    assert story.count("licence | ") == 1
    assert story.count("the regulator revoked") == 1


def test_a_newcomer_that_never_catches_up_is_told_as_such():
    seated = ADMIT.replace('admit = "east"', 'admit = "east", at_once = true')
    scenario = market(seated + PAY, '{ kind = "pause", node = "east", at = "0s", for = "1h" }')
    assert "not voting east never caught up after joining |" in text_and_notices(scenario)[0]
    app = App(live(scenario), 1_000)
    until(app.run, 4_000_000)
    text = screen(app, 160, 50)
    assert cause(text) == "east is frozen."
    assert "; 4 vote, need 4;" in tile(text, "quorum")


def test_the_dashboard_lists_a_newcomer_only_once_it_has_started():
    run = live(market('{ at = "1s", admit = "east" },' + PAY))
    until(run, 4_000_000)
    assert run.model.info.ids[-1] == "east"
    run.go_to(500_000)
    arrive(run)
    assert "east" not in run.model.info.ids


@pytest.mark.usefixtures("without_summary_runs")
def test_a_validator_that_turns_while_it_lags_need_not_vote_again():
    # In this market, south misses a block in a crash, and turns before it is back.
    assert chainsim.run(chainsim.load(governed_market(1179))).failures == ()


@pytest.mark.parametrize(("admission", "is_kept"), [("", True), (ADMIT, False)])
def test_the_summary_says_if_a_revoked_firm_still_has_its_seat(admission, is_kept):
    story, _ = text_and_notices(market(admission + '{ revoke = "south" },'))
    assert ("south still had a validator's seat" in story) == is_kept
