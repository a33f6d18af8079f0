"""What the faults cost, against amounts worked out by hand and against two separate runs."""

from collections import Counter

import pytest

import chainsim
from chainsim.report.wording.outcome.verdict import full_verdict
from chainsim.report.wording.settlements import money as wording
from tests.cases import sized
from tests.points import WITH_BASELINE
from tests.simulation.markets import euro_market
from tests.unit.cli.stress_market import MARKET, RATE

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("shared_runs")]

NODES = ["alder", "v1", "v2", "v3", "cb", "alder.desk", "birch", "cedar"]


def money(*settings, text=MARKET):
    return chainsim.run(text, [WITH_BASELINE, *settings]).summary.money


def figures(it):
    return it.asset, it.value_failed_or_late, it.value_on_others, it.extra_liquidity


def test_a_payment_that_waits_for_the_absent_banks_money_falls_on_others():
    found = money()
    assert list(map(figures, found.impacts)) == [("EUR", 6500_00, 3500_00, 0)]
    assert list(wording.impact(found)) == ["0.00 EUR failed and 6,500.00 EUR late"]


def test_a_delay_within_the_day_costs_only_liquidity():
    [impact] = money("faults[0].at=2027-03-11T10:00:00").impacts
    assert figures(impact) == ("EUR", 0, 0, 200_00)  # cedar pays before it has been paid


def test_currencies_are_added_only_at_a_stated_rate():
    halt = "faults[0].node=city:north"
    apart = money(halt).impacts
    assert list(map(figures, apart)) == [("EUR", 6500_00, 3500_00, 0), ("USD", 8000_00, 8000_00, 0)]
    found = money(halt, RATE)
    assert list(map(figures, found.impacts)) == [("EUR", 13_700_00, 10_700_00, 0)]
    assert next(wording.impact(found)).endswith("currencies are added at 1.1111111 USD per EUR")


def test_money_that_is_held_up_at_the_end_makes_the_figure_a_lower_bound():
    [impact] = money("duration=2027-03-11T15:45:00").impacts
    assert (impact.value_failed_or_late, impact.still_open, impact.at_least) == (0, 6500_00, True)


def test_liquidity_is_a_lower_bound_while_a_payment_can_still_settle():
    [unpaid] = money("faults[0].for=30h").impacts
    [late] = money().impacts
    assert [it.is_lower_bound("extra_liquidity") for it in (unpaid, late)] == [True, False]
    assert not unpaid.is_lower_bound("value_failed_or_late")


@pytest.mark.diagonal
@pytest.mark.parametrize("harmful", ["alder.desk", "city:north"])
@pytest.mark.parametrize(
    "harmless",
    [
        'kind="crash",at=2027-03-11T11:00:00,for="1m"',
        'kind="crash",at=2027-03-11T14:30:00,for="1m"',
        'kind="crash",at=2027-03-11T13:59:00,for="2m"',
    ],
)
def test_a_harmless_fault_does_not_take_its_target_out_of_the_others(harmful, harmless):
    faults = (
        f'faults=[{{kind="crash",node="{harmful}",at=2027-03-11T14:00:00,for="2h"}},'
        f'{{node="birch",{harmless}}}]'
    )
    assert figures(money(faults).impacts[0]) == ("EUR", 6500_00, 3500_00, 0)


def stopping(kind, nodes):
    """A fault that takes ``nodes`` away from 14:00 until after the close."""
    rest = [node for node in NODES if node not in nodes]
    targets = f"groups={[nodes, rest]}" if kind == "partition" else f"nodes={nodes}"
    return f'faults=[{{kind="{kind}",{targets},at=2027-03-11T14:00:00,for="3h"}}]'


@pytest.mark.diagonal
@pytest.mark.parametrize("kind", ["crash", "isolate", "partition"])
@pytest.mark.parametrize(
    ("nodes", "on_others"),
    [
        (["alder.desk"], 3500_00),
        (["alder", "v1"], 3500_00),
        (["v1", "v2"], 6500_00),
        (["v1", "v2", "birch"], 3000_00),
    ],
)
def test_a_payment_is_its_payers_own_however_its_client_or_validator_was_taken_away(
    kind, nodes, on_others
):
    assert figures(money(stopping(kind, nodes)).impacts[0])[1:3] == (6500_00, on_others)


@pytest.mark.filterwarnings("ignore:idle time on unreliable links")
@pytest.mark.parametrize(
    "fault",
    [
        'kind="link",from="alder.desk",loss=1.0',
        'kind="flapping",from="alder.desk",down="3h",up="1s"',
    ],
)
def test_a_payer_whose_links_lose_everything_is_cut_off(fault):
    [impact] = money(f'faults=[{{{fault},at="899m",for="62m"}}]').impacts
    assert figures(impact)[1:3] == (6500_00, 3500_00)


def test_an_outage_of_a_payer_whose_payment_has_failed_already_leaves_it_on_others():
    faults = (
        'faults=[{kind="crash",node="alder.desk",at="14h"},{kind="crash",node="birch",at="940m"}]'
    )
    [impact] = money(faults, "workload[1].steps[4].tx=TRANSFER").impacts
    assert figures(impact)[1:3] == (6500_00, 3500_00)


def test_a_payment_that_also_fails_without_the_fault_is_not_counted():
    [impact] = money("workload[1].steps[4].body.amount=9000.00 EUR").impacts
    assert figures(impact)[:3] == ("EUR", 3000_00, 0)


def test_a_fault_that_never_begins_costs_zero_and_not_an_unknown_amount():
    never = 'faults=[{kind="crash",node="v1",when={event="height",sequence=999}}]'
    assert list(map(figures, money(never).impacts)) == [("EUR", 0, 0, 0)]
    assert chainsim.run(MARKET).summary.money.impacts == ()


def test_a_longer_outage_never_costs_less():
    lengths = ("30m", "119m", "2h", "5h", "30h")
    found = [money(f"faults[0].for={it}").impacts[0].value_failed_or_late for it in lengths]
    assert found == [0, 0, 6500_00, 6500_00, 6500_00]


def test_a_failure_that_the_fault_only_enlarges_counts_with_the_difference():
    """Birch's bid is always refused, so half of the auction is unsold even without the fault."""
    settings = [
        WITH_BASELINE,
        "workload[1].target=4000.00 EUR",
        "workload[1].bids[1].amount=2500.00 EUR",
        'faults=[{kind="crash",node="alder",at="9h",for="3h"}]',
    ]
    summary = chainsim.run(euro_market.MARKET + euro_market.AUCTION, settings).summary
    [line], [impact] = summary.money.totals, summary.money.impacts
    assert (line.failed.value, line.failed_anyway.value) == (4000_00, 2000_00)
    assert impact.value_failed_or_late == 2000_00
    assert "only 2,000.00 EUR of it because of the faults" in full_verdict(summary)


def _harmed(run):
    """The value of each late or failed row, under a key that is the same in both runs."""
    found = Counter()
    for it in run.settlements.rows():
        if it["outcome"] in ("late", "failed", "unpaid", "unsold"):
            found[it["kind"], it["series"], it["payer"], it["payee"]] += it["amount_minor"]
    return found


def _debits(run):
    return {(it["date"], it["party"]): it["used_minor"] for it in run.liquidity.rows()}


OUTAGES = [
    ("bank-a", "2021-03-04T15:00:00", {"bank-a"}),
    ("bank-b", "2021-03-03T11:00:00", {"bank-b"}),
    ("city:islamabad", "2021-03-05T15:00:00", {"mof", "bank-c"}),
    ("owner:sbp", "2021-03-04T15:00:00", {"sbp"}),
    ("exchange.desk", "2021-03-02T09:00:00", {"exchange"}),
]


@pytest.fixture(scope="module")
def calm():
    return chainsim.run("sovereign-week", ["faults=[]", "expect={}"])


@pytest.mark.parametrize(("node", "at", "struck"), sized(OUTAGES[1:3], OUTAGES))
def test_the_figures_equal_sums_over_two_separate_runs(calm, node, at, struck):
    settings = [f"faults[0].node={node}", f"faults[0].at={at}"]
    run = chainsim.run("sovereign-week", [*settings, WITH_BASELINE])
    harmed, extra, before = _harmed(run), Counter(), _debits(calm)
    assert harmed
    assert not _harmed(calm)
    for (day, party), used in _debits(run).items():
        extra[day] += max(0, used - before.get((day, party), 0))
    others = sum(
        value
        for (kind, _, payer, payee), value in harmed.items()
        if struck.isdisjoint(
            {"trade": (payer, payee), "transfer": (payer,), "payment": (payer,)}.get(kind, ())
        )
    )
    [impact] = run.summary.money.impacts
    assert figures(impact) == ("PKR", harmed.total(), others, max(extra.values()))
