"""Amounts and times as people say them."""

import pytest

from chainsim.support.text.quantities import long_duration, long_rounded_us, rounded_us, seconds
from chainsim.support.text.scales import scale_of, spoken


@pytest.mark.parametrize(
    ("arguments", "text"),
    [
        ((0, "EUR"), "0.00 EUR"),
        ((999_999_99, "EUR"), "999,999.99 EUR"),
        ((999_999, "JPY"), "999,999 JPY"),
        ((1_005_000_00, "EUR"), "1.01 million EUR"),
        ((-1_004_999_99, "EUR"), "-1.00 million EUR"),
        ((999_994_999_99, "EUR"), "999.99 million EUR"),
        ((999_995_000_00, "EUR"), "1.00 billion EUR"),
        ((4 * 10**14, "IDR"), "4.00 trillion IDR"),
        ((4 * 10**17, "FR", "IDR"), "4,000.00 trillion IDR of FR"),
        ((25 * 10**11, "USDC", "", {"USDC": 6}), "2.50 million USDC"),
    ],
)
def test_an_amount_of_a_million_or_more_is_rounded_half_up(arguments, text):
    assert spoken(*arguments) == text


def test_a_table_has_the_scale_of_its_largest_amount_and_hides_no_small_one():
    amounts = [0, 1, 25 * 10**12, 4 * 10**14]
    scale = scale_of(amounts, "IDR")
    assert scale.label == "trillion IDR"
    assert list(map(scale.number, amounts)) == ["0.00", "<0.01", "0.25", "4.00"]


@pytest.mark.parametrize(
    ("length_s", "text"), [(3540, "59 min"), (3600, "1 h"), (6943, "1 h 56 min")]
)
def test_a_duration_of_an_hour_or_more_is_in_hours_and_minutes(length_s, text):
    assert seconds(length_s * 10**6) == long_duration(length_s * 10**6) == text


def test_a_time_that_rounds_to_a_second_is_given_in_seconds():
    assert [seconds(999_949), seconds(999_950)] == ["999.9 ms", "1 s"]


@pytest.mark.parametrize(
    ("rounded", "text"), [(rounded_us, seconds), (long_rounded_us, long_duration)]
)
def test_two_durations_round_alike_exactly_if_they_read_alike(rounded, text):
    # Halves of the steps of rounding, away from the five minutes at which "300 s" becomes "5 min".
    starts_us = (900, 999_000, 99_900_000, 595 * 10**6, 3590 * 10**6, 47 * 3600 * 10**6)
    steps_us = (1, 50, 5000, 500_000, 30 * 10**6, 1800 * 10**6)
    times_us = {start + n * step for start in starts_us for step in steps_us for n in range(150)}
    pairs = {(rounded(us), text(us)) for us in times_us if abs(us - 300 * 10**6) > 10**6}
    assert len(pairs) == len({value for value, _ in pairs}) == len({words for _, words in pairs})
