"""A summary tells a limit on holders as it stood at the time of each refusal."""

from decimal import Decimal

import pytest
from msgspec import UNSET
from msgspec.structs import replace

from chainsim.report.wording.names import Names
from chainsim.report.wording.summary.events import event_rows
from chainsim.report.wording.summary.rows import figures
from chainsim.report.wording.summary.table import Topic
from chainsim.support.text.holder_limits import format_limit_usage
from tests.simulation.steps.limited_market import MILLION, market, ran, sale

pytestmark = pytest.mark.slow


def restrict(at, **limits):
    return {"at": at, "restrict": "BOND"} | limits


def stopped(summary):
    """The buyer, millions, limit and count of each act at a limit."""
    acts = [act for act in summary.highlights.acts if act.series and act.kind != "ruling"]
    return [(it.subject, it.amounts[0].amount / MILLION, it.limit_value, it.count) for it in acts]


def limit_rows(summary):
    return [row.text for row in figures(summary, None, (), ()) if row.topic is Topic.REFUSAL]


@pytest.fixture(scope="module")
def tightened():
    """Ann is refused at 30 %, and Bob nine times at 5 %."""
    steps = [sale("2s", "north", "ann", 70), restrict("3s", max_abroad="5%")]
    steps += [sale(f"{second}s", "north", "bob", 20) for second in range(4, 13)]
    return ran(market({"max_abroad": "30%"}, steps=steps, duration="20s")).summary


def test_the_first_refusal_keeps_its_buyer_amount_and_limit(tightened):
    assert stopped(tightened) == [("ann", 70, 30, 1), ("bob", 180, 5, 9)]
    (row,) = limit_rows(tightened)
    assert all(part in row for part in ("70.00 million", "ann", "30 %", "10 refusals"))


def test_a_refusal_of_an_earlier_release_is_told_without_buyer_and_amount(tightened):
    first = next(act for act in tightened.highlights.acts if act.subject == "ann")
    stored = replace(first, subject="", amounts=(), limit_value=UNSET)
    (row,) = limit_rows(
        replace(tightened, highlights=replace(tightened.highlights, acts=(stored,)))
    )
    assert row.startswith("BOND was refused at")
    assert row.endswith(stored.detail)


def test_a_lapsed_allotment_has_its_buyer_amount_and_limit():
    steps = [{"at": "2s", "issue": "50m USD BOND", "to": "ann", "expect_code": "any"}]
    summary = ran(market({"max_share": "12.5%"}, steps=steps, duration="20s")).summary
    assert stopped(summary) == [("ann", 50, Decimal("12.5"), 1)]


def test_proof_of_cheating_comes_before_a_refusal(tightened):
    highlights = replace(tightened.highlights, culprits=("v0",))
    rows = figures(replace(tightened, highlights=highlights), None, (), ())
    labels = [row.label for row in rows]
    assert labels.index("evidence") < labels.index("limit")


def test_a_line_for_several_changes_of_limits_gives_no_value():
    steps = [restrict(f"{number}s", max_abroad=f"{number}%") for number in range(1, 10)]
    summary = ran(market(steps=steps, duration="20s")).summary
    (row,) = event_rows(summary, Names(summary, None))
    assert "BOND (9 transactions" in row.details


def test_a_slight_excess_has_enough_digits_to_be_seen():
    steps = [sale("2s", "north", "ann", 40), restrict("4s", max_abroad="20%")]
    steps[0]["sell"] = "40005000 USD BOND"
    document = market(steps=steps, duration="20s")
    document["genesis"]["series"][0]["denomination"] = "1000 USD"
    (limit,) = ran(document).summary.highlights.above_limits
    assert limit.used == Decimal("20.0025")
    assert format_limit_usage(replace(limit, used=Decimal("20.00"))) == "over 20 % of 20 %"
