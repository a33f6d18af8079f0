"""Exact parsing and formatting of quantities."""

from decimal import Decimal
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from scenarios.values.money import Amount, parse_amount, show_amount
from scenarios.values.units import (
    NUMERIC_UNITS,
    UNITS,
    UnitError,
    parse_bandwidth,
    parse_duration,
    parse_factor,
    parse_probability,
    parse_rate,
    parse_signed_duration,
    show_bandwidth,
    show_duration,
    show_ppm,
    show_rate,
)
from tests.reach import must_reach, reached

ANYTHING: st.SearchStrategy[Any] = st.one_of(
    st.text(max_size=30),
    st.from_regex(r"-?[0-9]{1,40}(\.[0-9]{1,40})? ?(us|ms|s|m|h|/s|bit|Mbit| PKR)", fullmatch=True),
    st.integers(),
    st.decimals(),
    st.booleans(),
    st.none(),
    st.lists(st.integers(), max_size=2),
)


@pytest.mark.parametrize(
    ("text", "microseconds"),
    [("120s", 120_000_000), ("100ms", 100_000), ("60us", 60), ("2m", 120_000_000),
     ("1h", 3_600_000_000), ("1.5ms", 1500), ("0s", 0), (" 2 s ", 2_000_000)],
)  # fmt: skip
def test_duration_parses_to_microseconds(text: str, microseconds: int) -> None:
    assert parse_duration(text) == microseconds


@pytest.mark.parametrize(
    "value",
    ["2", "2 mo", "s", "", "1e3s", "0.5us", "-1s", "2ms1s", "2S", 2, None, "٣s", "9" * 25 + "s"],
)
def test_malformed_duration_raises_unit_error(value: object) -> None:
    with pytest.raises(UnitError):
        parse_duration(value)


def test_negative_signed_duration_parses_and_formats() -> None:
    assert parse_signed_duration("-1.5s") == -1_500_000
    assert UNITS["signed-duration"].show(-1_500_000) == "-1500ms"


def test_rate_parses_to_whole_events_per_hour() -> None:
    assert parse_rate("50/s") == 180_000
    assert parse_rate("10/m") == 600
    assert parse_rate("0.5/m") == 30
    for wrong in ("0/s", "-1/s", "0.0001/h", "50", "50/d"):
        with pytest.raises(UnitError):
            parse_rate(wrong)


def test_bandwidth_parses_to_positive_bits_per_second() -> None:
    assert parse_bandwidth("100Mbit") == 100_000_000
    assert parse_bandwidth("0.5kbit") == 500
    for wrong in ("100MB", "0bit", "100"):
        with pytest.raises(UnitError):
            parse_bandwidth(wrong)


def test_probabilities_and_factors_are_exact() -> None:
    assert parse_probability(Decimal("0.1")) == 100_000
    assert parse_probability(1) == 1_000_000
    assert parse_factor(Decimal("2.5")) == 2_500_000
    for wrong in (Decimal("1.000001"), Decimal("-0.1"), Decimal("NaN"), Decimal("0.0000001"), True):
        with pytest.raises(UnitError):
            parse_probability(wrong)
    long = Decimal("0." + "1" * 200)
    with pytest.raises(UnitError):
        parse_factor(long)


def test_amount_parses_to_exact_minor_units() -> None:
    assert parse_amount("1000000.00 PKR") == Amount(100_000_000, "PKR")
    assert parse_amount("1 PKR") == Amount(100, "PKR")
    assert parse_amount("5 PIB-3Y-20AUG2023") == Amount(5, "PIB-3Y-20AUG2023")
    assert show_amount(Amount(-5, "PKR")) == "-0.05 PKR"
    for wrong in ("1.005 PKR", "1.5 PIB", "-1.00 PKR", "1,000.00 PKR", "1.00", "PKR"):
        with pytest.raises(UnitError):
            parse_amount(wrong)


@pytest.mark.slow
@given(st.integers(min_value=0, max_value=10**17))
def test_formatted_quantities_parse_back_unchanged(number: int) -> None:
    assert parse_duration(show_duration(number)) == number
    assert parse_factor(show_ppm(number)) == number
    assert parse_amount(show_amount(Amount(number, "PKR"))) == Amount(number, "PKR")
    assert parse_rate(show_rate(number + 1)) == number + 1
    assert parse_bandwidth(show_bandwidth(number + 1)) == number + 1


NUMBER = r"[0-9]{1,3}(\.[0-9]{1,3})?"
NEARLY_VALID = {
    "duration": NUMBER + "(us|ms|s|m|h)",
    "time": NUMBER + "(us|ms|s|m|h)",
    "signed-duration": "-?" + NUMBER + "(us|ms|s|m|h)",
    "days": "[0-9]{1,4}(d|w)",
    "hours": r"0[0-9]:[0-6][0-9]-[12][0-4]:[0-6][0-9]",
    "rate": NUMBER + "/(s|m|h)",
    "rate-or-zero": NUMBER + "/(s|m|h)",
    "bandwidth": NUMBER + "(k|M|G)?bit",
    "probability": r"[01](\.[0-9]{1,7})?%?",
    "factor": NUMBER,
    "percent": NUMBER + "%?",
    "share-limit": r"[0-9]{1,2}(\.[0-9]{1,5})?%|none",
    "price": NUMBER + "%?",
    "price-or-dollars": NUMBER + "%?",
    "price-or-change": r"[+-]?[0-9]{1,12}(\.[0-9]{1,12})? ?(%|USD)?",
    "money": NUMBER + " (PKR|EUR|JPY)",
    "quantity": NUMBER + " oz",
}
"""A pattern for each unit, because a unit refuses nearly all of ``ANYTHING``."""


@pytest.mark.slow
@pytest.mark.parametrize("unit", UNITS)
@must_reach(parsed=3)
@settings(max_examples=40)
@given(data=st.data())
def test_any_input_parses_or_raises_unit_error(unit: str, data: st.DataObject) -> None:
    nearly_valid = st.from_regex(NEARLY_VALID[unit], fullmatch=True)
    if unit in NUMERIC_UNITS:
        nearly_valid |= st.decimals(0, 2, places=6)
    if unit == "quantity":  # The loader converts its texts, so the unit itself takes integers.
        nearly_valid |= st.integers(0, 10**9)
    for value in (data.draw(ANYTHING), data.draw(nearly_valid)):
        try:
            kept = UNITS[unit].parse(value)
        except UnitError:
            continue
        reached("parsed")
        assert isinstance(kept, int | str | Decimal)
        assert UNITS[unit].parse(UNITS[unit].show(kept)) == kept


@pytest.mark.parametrize(
    "text", ["0.00 EUR", "007.50 EUR", "1.5 EUR", "1.250 KWD", "1.0 JPY", "999999999999999.99 PKR"]
)
def test_the_fast_path_for_amounts_agrees_with_decimal_arithmetic(text: str) -> None:
    assert parse_amount(text) == parse_amount(f" {text}"), "a space avoids the fast path"


@pytest.mark.parametrize("rate", ["4/d", "100 / day", "0.17/h", "0.001/m"])
def test_rate_below_the_lowest_says_how_to_write_a_few_payments_a_day(rate: str) -> None:
    with pytest.raises(UnitError, match=r'at least "1/h" .* a workload for each day'):
        parse_rate(rate)


@pytest.mark.parametrize(
    ("parse", "whole", "unit"),
    [
        (parse_duration, 10**15, "s"),
        (parse_bandwidth, 10**15, "kbit"),
        (parse_rate, 10**17, "/s"),
        (parse_rate, 10**17, "/m"),
    ],
)
def test_a_value_that_could_not_be_read_again_after_saving_is_refused(parse, whole, unit):
    assert parse(f"{whole}{unit}") > 0
    with pytest.raises(UnitError, match="too large"):
        parse(f"{whole}.1{unit}")
