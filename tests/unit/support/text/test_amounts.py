"""Amounts in major units, alone and in the details of refusals."""

import pytest

from chainsim.support.text.amounts import OUNCES, Units, amount
from chainsim.support.text.receipts import readable

UNITS = {"RTB-31": "PHP", "GOLD": OUNCES}
FACE = "5,000.00 PHP of RTB-31"


@pytest.mark.parametrize(
    ("minor", "asset", "shown"),
    [
        (123_456_789, "PHP", "1,234,567.89 PHP"),
        (-5, "KWD", "-0.005 KWD"),
        (1000, "JPY", "1,000 JPY"),
        (100_000_000, "RTB-31", "1,000,000.00 PHP of RTB-31"),
        (1500, "GOLD", "1.500 fine ounces of GOLD"),
    ],
)
def test_amount_has_the_decimal_places_of_its_unit(minor: int, asset: str, shown: str) -> None:
    assert amount(minor, asset, UNITS.get(asset, "")) == Units(UNITS).text(minor, asset) == shown


def test_amount_of_an_unknown_asset_is_marked_as_minor_units() -> None:
    units = Units(decimals={"USDC": 6, "POINTS": 0})
    assert units.text(1_234_567_890, "USDC") == "1,234.567890 USDC"
    assert units.text(1234, "POINTS") == "1,234 POINTS"
    assert units.text(1234, "NEW") == "1,234 NEW (in minor units)"


@pytest.mark.parametrize(
    ("detail", "subject", "shown"),
    [
        ("bank-7/cash has 150 PHP free", "RTB-31", "bank-7/cash has 1.50 PHP free"),
        ("a/bonds lacks 500000 RTB-31", "", f"a/bonds lacks {FACE}"),
        ("a would hold 500000 RTB-31", "", f"a would hold {FACE}"),
        ("at most 500000 RTB-31 may be outstanding", "", f"at most {FACE} may be outstanding"),
        ("a may mint PHP up to a supply of 150", "", "a may mint PHP up to a supply of 1.50 PHP"),
        ("3 of 2 US cents would be outstanding", "", "0.03 USD of 0.02 USD would be outstanding"),
        ("not a multiple of 500000", "RTB-31", f"not a multiple of {FACE}"),
        ("bid 7 of a gets 500000, not 500000", "RTB-31", f"bid 7 of a gets {FACE}, not {FACE}"),
        (
            "orders are 500000 and multiples of 500000 above it",
            "RTB-31",
            f"orders are {FACE} and multiples of {FACE} above it",
        ),
        (
            "the order is too large for an offer of 500000",
            "RTB-31",
            f"the order is too large for an offer of {FACE}",
        ),
        ("only 150 is frozen under that order", "PHP", "only 1.50 PHP is frozen under that order"),
        ("1500 units are attested", "GOLD", "1.500 fine ounces of GOLD are attested"),
        ("a/bonds lacks 5 OTHER", "PHP", "a/bonds lacks 5 OTHER (in minor units)"),
        ("RTB-31 has 20 coupons", "RTB-31", "RTB-31 has 20 coupons"),
    ],
)
def test_refusal_detail_shows_amounts_in_major_units(detail: str, subject: str, shown: str) -> None:
    assert readable(detail, Units(UNITS), subject) == shown
