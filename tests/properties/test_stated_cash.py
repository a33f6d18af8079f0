"""If every deal states its cash accounts, no later step changes what happened before it."""

from functools import partial

import pytest

import chainsim
from tests.cases import sized
from tests.properties.custody_markets import (
    AFTER_ALL_S,
    custody_market,
    with_later_steps,
    with_stated_accounts,
)
from tests.simulation.steps.second_accounts import as_stored

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore::UserWarning")]


def earlier_postings(market, load=chainsim.load):
    """Every change of a balance before the appended steps, with its time and block."""
    postings = chainsim.run(load(market)).postings.rows()
    return [row for row in postings if row["time_us"] < AFTER_ALL_S * 1_000_000]


@pytest.mark.parametrize("seed", range(sized(2, 100)))
def test_appended_steps_change_no_earlier_balance(seed):
    market = with_stated_accounts(custody_market(seed))
    postings = earlier_postings(market)
    assert postings
    assert earlier_postings(with_later_steps(market)) == postings


@pytest.mark.acceptance
def test_appended_steps_change_earlier_balances_if_a_stored_run_guessed_the_accounts():
    markets = map(custody_market, range(20))
    postings = partial(earlier_postings, load=as_stored)
    assert any(postings(with_later_steps(market)) != postings(market) for market in markets)
