"""A limit on the escaped value says what got past an order without being counted."""

import pytest

import chainsim
from chainsim.report.wording.summary.overview import overview_of

pytestmark = pytest.mark.slow

MOVE = {"move": "exchange-a", "to": "exchange-b"}
PAY = {"pay": "1000 USD SUKUK", "from": "gulf-fund", "to": "bank-a"}
AWAY = {"kind": "crash", "node": "central-bank.desk", "at": "15s", "for": "30s"}


def run(frozen, *steps, faults=(AWAY,)):
    later = [step | {"at": f"{30 + n}s", "expect_code": "any"} for n, step in enumerate(steps)]
    return chainsim.run(
        {
            "extends": "programme",
            "name": "escapes",
            "replace": ["workload", "expect"],
            "consensus": {"signatures": "fast"},
            "steps": [{"at": "20s", "freeze": frozen}, *later],
            "faults": list(faults),
            "expect": {"beside": "undisturbed", "metric": ["escaped value <= 0 USD"]},
        }
    )


@pytest.mark.parametrize(
    ("frozen", "step", "left_out"),
    [
        ("gulf-fund/cash", MOVE, ["the holdings that gulf-fund moved ahead of an order"]),
        ("gulf-fund", PAY, ["1,000.00 USD of SUKUK that escaped"]),
        ("gulf-fund", MOVE, []),  # A party's freeze also covers its new account.
        ("asia-fund/cash", MOVE, []),
    ],
)
def test_a_met_limit_names_what_escaped_outside_its_figure(frozen, step, left_out):
    notes = [row.note for row in run(frozen, step).summary.expectations if row.note]
    assert notes == [f"the limit on escaped value doesn't cover {it}" for it in left_out]


def test_a_move_that_outruns_a_freeze_is_a_concern_of_the_verdict():
    summary = run("gulf-fund/cash", MOVE).summary
    assert "untested-order" in summary.outcome.concerns
    assert "overtook an authority's order: a move took holdings" in overview_of(summary).opening


def test_a_payment_from_an_account_that_a_move_never_opened_names_its_owner():
    assert list(run("gulf-fund", MOVE, PAY, faults=()).settlements["payer"]) == ["gulf-fund"]
