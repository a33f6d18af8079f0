"""The presets of the instruments, for the page on the ledger."""

import json

from msgspec.structs import asdict

from nodes.ledger.instruments import validation
from nodes.ledger.instruments.presets import PRESETS, Preset
from tests.docs.fields import table

TENORS = {
    "any": f"up to {validation.MAX_YEARS} years",
    "years": f"whole years, at most {validation.MAX_WHOLE_YEARS}",
    "weeks": f"whole weeks, at most {validation.MAX_WEEKS}",
}


def presets() -> str:
    """A table of the instruments of debt, which are those with a tenor."""
    rows = [
        (f"`{name}`", _differences(preset), _tenor(preset))
        for name, preset in sorted(PRESETS.items())
        if preset.tenor != "none"
    ]
    return table(("`instrument`", "terms that differ from those of a `bond`", "tenor"), rows)


def _tenor(preset: Preset) -> str:
    if preset.tenor == "any" and preset.conventions.coupon_type != "zero":
        return f"{TENORS['any']} and {validation.MAX_COUPONS} coupons"
    return TENORS[preset.tenor]


def _differences(preset: Preset) -> str:
    usual = asdict(PRESETS["bond"].conventions)
    return ", ".join(
        f"`{name} = {json.dumps(value)}`"
        for name, value in asdict(preset.conventions).items()
        if value != usual[name]
    )
