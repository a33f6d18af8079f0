"""For drawn pairs of designs, the printed commands repeat every cell, and no order matters."""

import json
import shlex
from functools import cache
from pathlib import Path

import pytest
from msgspec.structs import replace

from chainsim.results.values.money.figures import money_figure
from chainsim.results.values.summary import RunSummary
from chainsim.studies.designs import values
from chainsim.studies.designs.values import Question, Reason
from chainsim.support.text.json_input import decode_json
from scenarios.support.rng import Stream
from tests.cases import sized
from tests.unit.studies.designs.small_designs import compared, design, drawn_market, drawn_settings

pytestmark = pytest.mark.slow

OWN_FAULT = "crash alder at=2027-03-11T14:20 for=2h"
STATE_ROLES = ("ministry", "central-bank", "licensor")
GOALS = {
    Question.CAN_HALT: ["halt"],
    Question.CAN_BLOCK_FREEZE: ["veto-freeze"],
    Question.CAN_BLOCK_REMOVAL: ["survive-vote", "survive-revocation"],
}


def summary_of(text):
    return decode_json(text, RunSummary)


def amount(text, figure):
    return money_figure(figure, summary_of(text).settlements).value


def halt_us(text):
    outage = summary_of(text).service.measured.of_network.longest_outage()
    return outage.length_us if outage else 0


def check_seats(question, value, seats):
    if question is Question.STATE_ALONE:
        state = {seat["id"] for seat in seats["validators"] if seat["role"] in STATE_ROLES}
        may_lead = not state.isdisjoint(seats["leaders"])
        assert value.is_possible == (len(state) >= seats["quorum"] and may_lead)
    elif question is Question.DOWNTIME:
        assert value.hours == seats["downtime"]["hours_per_year"]
    else:
        groups = seats["halt" if question is Question.FEWEST_TO_HALT else "fork"]
        sizes = [len(coalition["groups"]) for coalition in groups["by_owner"]]
        assert value.count == min(sizes, default=groups["validators"])


def check_attack(question, value, goals):
    answers = {row["goal"]: row["answer"] for row in goals if row["answer"] not in ("no", "n/a")}
    if question is Question.OPEN_ATTACKS:
        total = sum(row["answer"] != "n/a" for row in goals)
        assert value == values.OpenAttacks(tuple(answers), total)
    else:
        said = [answers[goal] for goal in GOALS[question] if goal in answers]
        assert value.chance == ("yes" if "yes" in said else "possibly" if said else "no")


def check_cell(question, cell, output, seats_command):
    value = cell.value
    match value:
        case values.StateAlone() | values.Institutions() | values.YearlyDowntime():
            check_seats(question, value, json.loads(output(cell.command))["current"])
        case values.Threat() | values.OpenAttacks():
            check_attack(question, value, json.loads(output(cell.command))["findings"]["goals"])
        case values.FatalCities():
            by_city = json.loads(output(seats_command))["current"]["halt"]["by_city"]
            fatal = {each["groups"][0] for each in by_city if len(each["groups"]) == 1}
            assert {halt.city for halt in value.halts} == fatal
            assert cell.command == (value.halts[0].command if fatal else seats_command)
            for halt in value.halts:
                assert halt.halt_us == halt_us(output(halt.command)) > 0
        case values.WorstLoss():
            figure = "value_failed" if question is Question.WORST_FAILED else "value_late"
            assert value.amount == amount(output(cell.command), figure)
        case values.Finality():
            assert value.median_us == summary_of(output(cell.command)).figures["finality_p50"]
        case _:
            text = output(cell.command)
            printed = amount(text, "value_failed"), amount(text, "value_late")
            assert (value.failed, value.late) == printed


@pytest.fixture(scope="module", params=range(sized(1, 10)))
def seed(request):
    return request.param


@pytest.fixture
def pair(seed, chainsim):
    """Two designs of one drawn market, whose file is in the folder in which commands run."""
    stream = Stream(seed, "designs")
    Path("market.toml").write_text(drawn_market(stream))
    return [design(label, *drawn_settings(stream), source="market.toml") for label in "AB"]


def test_commands_repeat_each_cell_and_the_order_changes_only_the_columns(pair, chainsim):
    @cache
    def output(command):
        program, name, *words = shlex.split(command)
        assert program == "chainsim"
        return chainsim(
            name, *words, "--json", *(["--jobs", "1"] if name == "attack" else [])
        ).stdout

    comparison = compared(*pair, faults=[OWN_FAULT])
    assert {left.reason for left in comparison.left_out} <= {Reason.LOWER_BOUND}
    assert len(comparison.rows) >= len(Question) - 1
    assert len(comparison.outages) > 1
    seats_commands = [cell.command for cell in comparison.rows[0].cells]
    for row in comparison.rows:
        for cell, seats_command in zip(row.cells, seats_commands, strict=True):
            check_cell(row.question, cell, output, seats_command)
    for outage in comparison.outages:
        for cell in filter(None, outage.cells):
            check_cell(None, cell, output, "")

    def mirrored(rows):
        return tuple(replace(row, cells=row.cells[::-1]) for row in rows)

    assert compared(*pair[::-1], faults=[OWN_FAULT]) == replace(
        comparison,
        designs=comparison.designs[::-1],
        rows=mirrored(comparison.rows),
        outages=mirrored(comparison.outages),
    )


@pytest.mark.acceptance
def test_a_design_ties_with_itself_in_every_row(pair):
    comparison = compared(pair[0], replace(pair[0], label="again"), faults=[OWN_FAULT])
    assert [row.question for row in comparison.rows] == list(Question)
    for row in (*comparison.rows, *comparison.outages):
        assert row.is_tie
        assert row.cells[0] == row.cells[1]
