"""Named flags for what each *schema* (version of the scenario file format) changed.

A file states its schema, and keeps that schema's meaning in later releases. Code asks for a flag,
as in ``scenario.meanings.real_weeks``, and does not compare schemas. ``Rule(3)`` is true from
schema 3 on. On the class, a flag gives that number: ``Meanings.real_weeks.since``.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final, Literal, get_args

from nodes.ledger.rules import Rule

KeptRelease = Literal["0.13.0", "0.14.0", "0.15.0", "0.17.0"]
"""The releases whose saved files need behaviour that has changed since, within the same schema."""

Schema = Literal[1, 2, 3, 4, 5, 6]
SCHEMAS: Final[tuple[Schema, ...]] = get_args(Schema)
"""The schemas that this release reads, oldest first."""


class Meanings:
    """The flags of one schema. The flags of a released schema must never change."""

    def __init__(self, version: Schema) -> None:
        self.version: Final = version

    @classmethod
    def of(cls, document: Mapping[str, Any]) -> Meanings:
        """The meanings of an unvalidated scenario; the oldest if it states no known schema."""
        return cls(
            next((schema for schema in SCHEMAS if schema == document.get("schema")), SCHEMAS[0])
        )

    strict_files = Rule(2)  # An ambiguity in a data file is an error instead of a warning.
    major_units = Rule(2)  # "100 EUR" never meant minor units, so it needs no warning.
    own_fault_model = Rule(2)  # Having a shipped scenario's name doesn't imply its [explore] table.

    strict_units = Rule(3)  # An ambiguous unit or scale of a number is an error too.
    real_weeks = Rule(3)  # With days of 24 hours, the clock runs through closed days.
    calendar_weekend = Rule(3)  # The weekend is that of the calendar's countries and markets.
    bank_holidays = Rule(3)  # A country's calendar also closes on its further bank holidays.
    scripted_rates = Rule(3)  # A script's FX_FIX replaces the rate of the days workload.
    rules_v5 = Rule(3)  # A chain starts with version 5 of the ledger's rules, even if 4 would do.
    market_defaults = Rule(3)  # Coupons go to cash accounts; an empty genesis isn't Pakistan's.
    opening_holdings_count = Rule(3)  # A stated cap on issues always counts the opening holdings.

    stated_cities = Rule(4)  # A city has one spelling, and its faults can't rely on default cities.
    strict_weights = Rule(4)  # A weight of metal without a unit is an error.
    ordered_transfers = Rule(4)  # With days of 24 hours, cash transfers keep their planned order.

    explicit_amounts = Rule(5)  # "100 BOND" and "500.000 EUR" are refused, because they mislead.
    rules_v8 = Rule(5)  # A chain starts with version 8 of the ledger's rules.
    unannounced_orders = Rule(5)  # Business does not wait for a freeze or a similar order.

    real_clock = Rule(6)  # A day has 24 hours unless stated, and the run begins at its 00:00.
    implied_days = Rule(6)  # Business days open whenever a workload, step or rule needs them.
    one_end = Rule(6)  # Metrics cover the whole duration, even if the simulation stops early.
    holder_accounts = Rule(6)  # A holder without an account gets one, whatever others have.
    comma_thousands = Rule(6)  # "50,000 JPY" is fifty thousand, and not ambiguous.
    neutral_registrations = Rule(6)  # A registration without a country is not from Pakistan.
    sales_at_par = Rule(6)  # A sale of debt without `for` or a series' price is at face value.
    rules_v9 = Rule(6)  # A chain starts with rules version 9.
