"""If every deal states its cash accounts, no later step changes what happened before it."""

import pytest

import chainsim
from tests.cases import sized
from tests.properties.custody_markets import (
    AFTER_ALL_S,
    custody_market,
    with_later_steps,
    with_stated_accounts,
)

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore::UserWarning")]


def earlier_postings(market):
    """Every change of a balance before the appended steps, with its time and block."""
    postings = chainsim.run(chainsim.load(market)).postings.rows()
    return [row for row in postings if row["time_us"] < AFTER_ALL_S * 1_000_000]


@pytest.mark.parametrize("seed", range(sized(2, 100)))
def test_appended_steps_change_no_earlier_balance(seed):
    market = with_stated_accounts(custody_market(seed))
    postings = earlier_postings(market)
    assert postings
    assert earlier_postings(with_later_steps(market)) == postings


@pytest.mark.acceptance
def test_appended_steps_change_earlier_balances_if_the_accounts_are_guessed():
    markets = map(custody_market, range(20))
    assert any(earlier_postings(with_later_steps(it)) != earlier_postings(it) for it in markets)
