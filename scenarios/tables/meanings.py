"""Named flags for the behaviour that each *schema* (version of the scenario file format) changed.

A scenario file states its schema, and later releases must still read it as that schema did. Instead
of comparing version numbers, code asks for a flag, as in ``scenario.meanings.real_weeks``. A flag
defined as ``Rule(3)`` is true from schema 3 on; ``Meanings.real_weeks.since`` gives that number.
docs/upgrading.md describes each change.

Some flags concern the *genesis* (the ledger's initial state) or *workloads* (generators of
transactions). The ledger's validation rules have version numbers of their own.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final, Literal, get_args

from nodes.ledger.rules import Rule

Schema = Literal[1, 2, 3, 4, 5, 6]
SCHEMAS: Final[tuple[Schema, ...]] = get_args(Schema)
"""The schemas that this release reads, oldest first."""


class Meanings:
    """The flags of one schema. The flags of a released schema must never change."""

    def __init__(self, version: Schema) -> None:
        self.version: Final = version

    @classmethod
    def of(cls, document: Mapping[str, Any]) -> Meanings:
        """The flags for an unvalidated scenario; those of schema 1 if it states no known schema."""
        return cls(
            next((schema for schema in SCHEMAS if schema == document.get("schema")), SCHEMAS[0])
        )

    strict_files = Rule(2)  # An ambiguity in a data file is an error instead of a warning.
    own_fault_model = Rule(2)  # A built-in scenario's name doesn't imply its [explore] table.

    strict_units = Rule(3)  # An ambiguous unit or scale of a number is an error too.
    real_weeks = Rule(3)  # With days of 24 hours, weekends and holidays take simulated time too.
    calendar_weekend = Rule(3)  # The weekend is that of the calendar's countries and markets.
    bank_holidays = Rule(3)  # A country's calendar includes bank holidays, not only public ones.
    scripted_rates = Rule(3)  # An exchange rate that a script fixes replaces the generated one.
    rules_v5 = Rule(3)  # The ledger's rules default to version 5, those of release 0.6.0.
    market_defaults = Rule(3)  # Coupons go to cash accounts; the default market is not Pakistan.
    opening_holdings_count = Rule(3)  # Holdings at genesis count towards a limit on issuance.

    stated_cities = Rule(4)  # Each city has one spelling; a fault on a city needs explicit cities.
    strict_weights = Rule(4)  # A weight of metal without a unit is an error.
    ordered_transfers = Rule(4)  # With days of 24 hours, cash transfers keep their planned order.

    explicit_amounts = Rule(5)  # Misleading amounts such as "100 BOND" or "500.000 EUR" are errors.
    rules_v8 = Rule(5)  # The ledger's rules default to version 8, those of release 0.12.0.
    unannounced_orders = Rule(5)  # Payments and trades don't wait for a planned freeze or halt.

    real_clock = Rule(6)  # A day has 24 hours by default, and the run begins at midnight.
    implied_days = Rule(6)  # Business days open whenever a workload, step or rule needs them.
    one_end = Rule(6)  # Metrics cover the whole duration, even if the simulation stops early.
    holder_accounts = Rule(6)  # Each holder without an account gets one, even if others have some.
    comma_thousands = Rule(6)  # "50,000 JPY" is fifty thousand, and not ambiguous.
    neutral_registrations = Rule(6)  # A party registered without a country is not Pakistani.
    sales_at_par = Rule(6)  # A sale of debt for which no price is stated is at face value.
    doubtless_files = Rule(6)  # Whatever may have been misread in a data file is an error.
    rules_v9 = Rule(6)  # The ledger's rules default to version 9, those of release 0.13.0.
