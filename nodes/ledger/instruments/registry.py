"""The kinds of security (*instruments*) by name, and the auction format of one issue (*series*)."""

from typing import Final

from nodes.ledger.instruments import bonds
from nodes.ledger.instruments.presets import PRESETS, Preset, conventions
from nodes.ledger.instruments.pricing import AuctionRules
from nodes.ledger.instruments.validation import (
    EARLIEST_YEAR,
    LATEST_YEAR,
    rule_problems,
    term_problems,
)
from nodes.ledger.values.records import Series

__all__ = [
    "EARLIEST_YEAR",
    "INSTRUMENTS",
    "LATEST_YEAR",
    "Instrument",
    "auction_rules",
    "instrument_of",
    "rule_problems",
    "term_problems",
]


class Instrument:
    """A kind of security, such as a bill: its denomination, auction rules and pricing functions."""

    coupon_dates = staticmethod(bonds.coupon_dates)
    coupon_e4 = staticmethod(bonds.coupon_e4)
    accrued_e4 = staticmethod(bonds.accrued_e4)
    clean_price = staticmethod(bonds.clean_price)
    yield_of = staticmethod(bonds.yield_of)
    problems = staticmethod(term_problems)

    def __init__(self, preset: Preset) -> None:
        terms = preset.conventions
        rules = AuctionRules(
            terms.pricing == "uniform", terms.bids == "coupon", preset.non_competitive
        )
        self.DENOMINATION: Final = preset.denomination
        self.AUCTION: Final = None if preset.tenor == "none" else rules
        """The default auction format; None if the instrument isn't auctioned."""


INSTRUMENTS: Final[dict[str, Instrument]] = {
    name: Instrument(preset) for name, preset in PRESETS.items()
}


def instrument_of(series: Series) -> Instrument:
    """The instrument that a series names."""
    return INSTRUMENTS[series.instrument]


def auction_rules(series: Series) -> AuctionRules:
    """The auction format of a series, which must be of an auctioned instrument."""
    assert not series.metal, f"{series.id} isn't auctioned"
    terms = conventions(series)
    return AuctionRules(
        uniform_price=terms.pricing == "uniform",
        sets_coupon=(terms.bids, terms.coupon_type) == ("coupon", "fixed"),
        non_competitive=PRESETS[series.instrument].non_competitive,
        by_yield=terms.bids == "yield",
    )


def awaits_coupon(series: Series) -> bool:
    """Whether the next auction of a series will set its coupon."""
    return not series.metal and not series.coupon_e4 and auction_rules(series).sets_coupon
