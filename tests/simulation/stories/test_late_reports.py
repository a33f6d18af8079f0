"""A shortfall follows from what a vault counted and when, however late its report arrives."""

import pytest

import chainsim
from chainsim.report.wording.outcome.shortfalls import shortfall_clause
from tests.simulation.steps.vault_market import TONNE, with_vault

pytestmark = pytest.mark.slow

DOWN = {"kind": "crash", "node": "vault", "at": "4s"}
LATE = DOWN | {"for": "30s"}


def count(at: str, tonnes: int, **more) -> dict:
    return {"at": at, "attest": f"{tonnes} tonnes WHEAT"} | more


def redemption(at: str, tonnes: int) -> dict:
    return {"at": at, "redeem": f"{tonnes} tonnes WHEAT", "from": "north", "wait": False}


MINT = {"at": "7s", "issue": "250 tonnes WHEAT", "to": "north"}
SALE = {"at": "7s", "sell": "100 tonnes WHEAT", "from": "north", "to": "south", "for": "10 USD"}

# Each shortfall: from and until (seconds), lowest share (%), missing, sold, overdrawn (tonnes).
CASES = {
    "all is redeemed": ([count("5s", 700), redemption("7s", 1000)], [(5, None, 70, 300, 0, 300)]),
    "tokens remain": ([count("5s", 700), redemption("7s", 850)], [(5, None, 0, 300, 0, 150)]),
    "a sale": ([count("5s", 700), SALE], [(5, None, 70, 300, 100, 0)]),
    "no order": ([count("5s", 700, wait=False)], [(5, None, 70, 300, 0, 0)]),
    "enough stock": ([count("5s", 1000), redemption("7s", 1000)], []),
    "a top-up": (
        [count("5s", 700), redemption("7s", 850), count("9s", 150)],
        [(5, 9, 0, 300, 0, 150)],
    ),
    "two losses": (
        [count("5s", 700), count("6s", 1000), redemption("7s", 500), count("9s", 400)],
        [(5, 6, 70, 300, 0, 0), (9, None, 80, 100, 0, 0)],
    ),
}


def told(summary) -> list[tuple]:
    return [
        (
            each.from_us // 10**6,
            each.until_us and each.until_us // 10**6,
            each.lowest.backed_ppm / 10**4,
            *(minor / TONNE for minor in (each.max_missing, each.sold, each.overdrawn)),
        )
        for each in summary.shortfalls
    ]


@pytest.mark.diagonal
@pytest.mark.parametrize("fault", [LATE, DOWN], ids=["late", "never"])
@pytest.mark.parametrize("case", CASES)
def test_a_shortfall_begins_at_the_count_and_includes_what_overtook_the_report(case, fault):
    steps, expected = CASES[case]
    summary = chainsim.run(with_vault(*steps, faults=[fault])).summary
    assert told(summary) == expected
    lowest = min((shortfall[2] for shortfall in expected), default=100)
    assert summary.measured["lowest_share_backed_ppm"].value == lowest * 10**4
    assert ("shortfall" in summary.outcome.concerns) == bool(expected)
    assert all(each.is_undelivered == (fault is DOWN) for each in summary.shortfalls)


def test_a_mint_that_overtakes_a_report_begins_the_shortfall():
    steps = count("3s", 1250), count("5s", 1000), MINT
    summary = chainsim.run(with_vault(*steps, faults=[LATE])).summary
    ((from_s, *rest),) = told(summary)
    assert 7 <= from_s < 34  # The vault is back after 34 s.
    assert rest == [None, 80, 250, 0, 0]
    assert summary.shortfalls[0].is_recorded


def test_the_summary_and_the_page_say_that_more_was_redeemed_than_the_vault_had(tmp_path):
    run = chainsim.run(with_vault(*CASES["all is redeemed"][0], faults=[LATE]), out=tmp_path)
    clause = shortfall_clause(run.summary.shortfalls[0], run.summary.clock)
    for text in clause, " ".join(repr(run.chain.holders("WHEAT")).split()):
        assert "the ledger allowed 300.000 tonnes" in text
        assert "more to be redeemed than the vault had" in text
