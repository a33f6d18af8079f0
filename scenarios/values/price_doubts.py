"""Recognises a price that is probably not meant per 100 of face value."""

from __future__ import annotations

import re
from decimal import Decimal
from typing import Final

PRICE_FIELDS: Final = {"BID": ("price",), "OFFER_OPEN": ("price",), "COLLATERAL_SET": ("value",)}
"""The fields of transactions that take a price per 100 of face value."""


def price_basis_warning(value: object) -> str:
    """A warning if a price per 100 looks like a price per unit or per 1,000; otherwise ""."""
    if not re.fullmatch(r"[0-9]{1,20}(\.[0-9]+)?", str(value)):
        return ""
    price = Decimal(str(value))
    # A price per unit is near 1, and one per 1,000 near 1,000. Anything from 2 to 300 passes.
    if not price or 2 <= price <= 300:
        return ""
    meant = price * 100 if price < 2 else price / 10
    advice = f"did you mean {meant.normalize():f}?" if 2 <= meant <= 300 else "check its unit"
    return f"{price} is read as a price per 100 of face value; {advice}"
