"""The values with which a contract computes: ``Money``, and the keys of its rows."""

from datetime import UTC, date, datetime
from decimal import Decimal

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from chainsim.contracts import Money
from nodes.ledger.values.row_keys import key_of, key_text
from tests.cases import sized
from tests.unit.ledger.contracts.market import BOND, Market

LARGEST = Decimal("9" * 20 + "." + "9" * 20)
NUMBERS = st.integers(1 - 10**20, 10**20 - 1) | st.integers(1 - 10**40, 10**40 - 1).map(
    lambda digits: Decimal(f"{digits}e-20")
)
TEXTS = st.text("\x00\x01\x02\x03aé", max_size=3)
KEYS = st.tuples(TEXTS, NUMBERS) | st.tuples(TEXTS, NUMBERS, TEXTS)


@settings(max_examples=sized(30, 1000))
@given(st.lists(KEYS, min_size=2, max_size=6))
@example([("a", 1), ("a\x00", 0), ("a\x01", 0), ("a\x02", 0), ("a\x03", 0)])
@example([("", LARGEST), ("", LARGEST.copy_negate()), ("", -1), ("", 9), ("", 10), ("", 9, "")])
def test_keys_sort_as_their_texts_do_and_can_be_read_back(keys):
    assert [key_of(text, "0") for text in sorted(map(key_text, keys))] == sorted(keys)


def test_dates_sort_as_their_texts_do():
    days = [date(999, 12, 31), date(2026, 2, 1), date(2026, 10, 1)]
    assert [key_of(text, "0") for text in sorted(map(key_text, days))] == days


def test_equal_numbers_are_one_key():
    assert key_text(100) == key_text(Decimal("100.00")) == key_text(Decimal("1e2"))
    assert key_text(0) == key_text(Decimal("-0")) != key_text("0")


@pytest.mark.parametrize(
    "key", [10**20, -(10**20), Decimal("1e-21"), Decimal("NaN"), Decimal("Infinity")]
)
def test_a_number_out_of_range_is_no_key(key):
    with pytest.raises(ValueError, match="at most 20 digits"):
        key_text(key)


@pytest.mark.parametrize("key", [0.5, None, ((1, 2), 3), [1], (), datetime(2026, 1, 5, tzinfo=UTC)])
def test_a_value_of_another_type_is_no_key(key):
    with pytest.raises(TypeError, match="a key is"):
        key_text(key)


def usd(amount: str | int) -> Money:
    return Money(Decimal(amount), "USD")


def test_money_computes_exactly():
    assert usd("0.1") + usd("0.2") == usd("0.30") == usd(1) - usd("0.7")
    assert usd(1) / 8 == Decimal("0.125") * usd(1) == -usd("-0.125")
    assert sum([usd(1), usd(2)]) == usd(1) * 3
    assert usd(1) < usd(2) <= usd(2)
    assert usd(2) > usd(1) >= usd(1)
    assert (bool(usd(0)), bool(usd("0.001"))) == (False, True)
    assert str(usd("1234.50")) == "1,234.50 USD"


@pytest.mark.parametrize(
    "mistake",
    [
        lambda: Money(0.1, "USD"),
        lambda: usd(1) * 0.5,
        lambda: usd(1) * usd(1),
        lambda: usd(1) + 1,
        lambda: 1 + usd(1),
        lambda: usd(1) > 0,
        lambda: usd(1) - Money(1, "EUR"),
        lambda: usd(1) < Money(1, "EUR"),
    ],
)
def test_money_mixes_with_no_float_plain_number_or_other_asset(mistake):
    with pytest.raises(TypeError):
        mistake()


@pytest.mark.parametrize(
    ("amount", "asset", "movable"),
    [("1.999", "PKR", "1.99"), ("333333.33", BOND, "300000"), ("99999", BOND, "0")],
)
def test_money_is_rounded_down_to_what_the_ledger_moves(amount, asset, movable):
    market = Market()
    rounded = market.contract("keeper").rounded(Money(Decimal(amount), asset))
    assert rounded == Money(Decimal(movable), asset)
    assert market.pay(market.keep("exchange-a", rounded), rounded, "ann") == ("OK", "")
