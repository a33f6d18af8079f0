"""An ``issue`` that reports success has delivered its amount, whoever else orders in its offer."""

from collections import Counter

import pytest

import chainsim
from chainsim.testing import cluster
from scenarios.support.rng import Stream
from tests.cases import sized
from tests.simulation.steps.offer_market import CASH, market, order
from tests.simulation.steps.verb_market import codes, outcomes
from tests.simulation.stories.event_table import events
from tests.unit.cli.printed import told

pytestmark = pytest.mark.slow

ACCOUNTS = {
    "north": ("north/cash", "north"),
    "south": ("south/cash", "south"),
    "bourse": ("bourse/cash", "bourse"),
    "ida": ("ida/cash", "bourse"),
    "ivo": ("ivo/cash", "bourse"),
    "joe": ("joe/cash", "north"),
    "joe/abroad": ("joe/abroad", "south"),
    "ann": ("ann/cash", "south"),
    "east": ("east/cash", "east"),
}
"""By the name of a buyer: its account, and the firm that keeps it. The last two are newcomers."""


def holdings(run):
    held = Counter()
    for row in run.balances.rows():
        held[row["account"], row["asset"]] += row["amount_minor"]
    return held


def test_an_issue_succeeds_only_if_its_buyer_gets_the_whole_amount():
    seen = Counter()
    for seed in sized(range(2), range(200)):
        draw, issues = Stream(seed, "strangers"), []
        steps = [
            {"at": "1s", "onboard": "ann", "by": "south"},
            {"onboard": "east", "as": "bank"},
            *({"issue": CASH[0], "to": newcomer} for newcomer in ("ann", "east")),
        ]
        for number, (buyer, (account, firm)) in enumerate(ACCOUNTS.items()):
            at_ms, amount = 5000 * (number + 1), draw.pick((1, 2, 1000))
            issue = {"at": f"{at_ms}ms", "issue": f"{amount} USD B{number}", "to": buyer}
            steps.append(issue | {"expect_code": "any"})
            strangers = draw.sample([name for name in ACCOUNTS if name != buyer], 3)
            for stranger in strangers:
                own, keeper = ACCOUNTS[stranger]
                sender = draw.pick((own.partition("/")[0], keeper))
                face, offer = f"{draw.between(1, amount)} USD B{number}", f"issue-{number + 3}"
                orders = (order(at_ms + ms, sender, own, face, offer) for ms in (20, 60, 120))
                steps += [each | {"expect_code": "any"} for each in orders]
            is_rivalled = any(ACCOUNTS[stranger][1] == firm for stranger in strangers)
            issues.append((account, f"B{number}", 100 * amount, is_rivalled))
        run = chainsim.run(market(steps, [series for _, series, _, _ in issues]), seed=seed)
        assert run.failures == ()
        held = holdings(run)
        for code, (account, series, minor, is_rivalled) in zip(codes(run)[4:], issues, strict=True):
            assert code == ("OK" if held[account, series] == minor else "E_AMOUNT"), (seed, series)
            assert code == "OK" or is_rivalled, (seed, series)
        seen.update([*codes(run)[4:], *run.transactions["code"]])
    assert {"OK", "E_AMOUNT", "E_CUSTODY"} <= seen.keys()


def test_another_firms_order_is_refused_and_not_said_to_have_missed_the_offer():
    issue = {"at": "5s", "issue": "1000 USD B0", "to": "ida", "price": 90}
    run = chainsim.run(market([issue, order(5050, "north", "north/cash")]))
    assert (codes(run), holdings(run)["ida/cash", "B0"]) == (["OK"], 1000_00)
    assert "not allowed in the offer: E_CUSTODY" in run.settlements["reason"]
    assert not run.summary.money.missed_bids
    assert "settled 1 of " in told(run.summary)
    (refused,) = events(run.summary)
    assert refused.endswith("by north: the rules on custodians did not allow it")


SHARED = "only 500.00 USD of B0 arrived, since other orders through the buyer's firm shared"


def test_an_issue_that_shares_its_offer_fails_and_says_what_arrived():
    issue = {"at": "5s", "issue": "1000 USD B0", "to": "ida"}
    run = chainsim.run(market([issue, order(5050, "ivo", "ivo/cash")]))
    assert run.exit_code != 0
    assert outcomes(run)[0].startswith(f"E_AMOUNT ({SHARED}")
    assert "settled 2 of " in told(run.summary)
    # Each buyer pays for half of its order, but the cash for all of it was reserved.
    needs = {row["party"]: row["used_minor"] for row in run.liquidity.rows()}
    assert needs == {"ida": 1000_00, "ivo": 1000_00}
    assert holdings(run)["ivo/cash", "USD"] == 100000_00 - 500_00


def test_the_kit_says_what_arrived_of_a_shared_offer():
    net = cluster(scenario=chainsim.load(market([order(5050, "ivo", "ivo/cash")])))
    net.run_for("5s")
    result = net.party("ministry").issue("1000 USD B0", to="ida")
    assert (result.code, result.detail[: len(SHARED)]) == ("E_AMOUNT", SHARED)


def test_an_issue_fails_if_its_own_order_lapses_and_another_settles():
    issue = {"at": "5s", "issue": "1000 USD B0", "to": "ida"}
    freeze = {"at": "10s", "freeze": "ida", "wait": False}
    # Old version: only up to rules version 8 does an issue wait for its settlement, and can lapse.
    run = chainsim.run(market([issue, order(5050, "ivo", "ivo/cash"), freeze], schema=5))
    assert holdings(run)["ivo/cash", "B0"] == 500_00
    assert codes(run) == ["E_FROZEN", "OK"]


def test_an_issue_reaches_an_investor_whose_first_onboarding_failed_at_another_firm():
    steps = [
        {"onboard": "late", "as": "exchange"},
        {"onboard": "ann", "by": "late", "expect_code": "E_LICENCE"},
        {"onboard": "ann", "by": "south"},
        {"issue": "1000 USD", "to": "ann"},
        {"issue": "1000 USD B0", "to": "ann"},
    ]
    assert codes(chainsim.run(market(steps))) == ["OK", "E_LICENCE", "OK", "OK", "OK"]
