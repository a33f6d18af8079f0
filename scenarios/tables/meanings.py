"""Named flags for the ways in which each *schema* (version of the scenario format) reads text.

Only the loader asks for them. A flag defined as ``Rule(3)`` is true from schema 3 on. The other
differences between schemas are defaults, which ``loading.converting.migration`` turns into
ordinary settings.

A file keeps the meaning of its schema, apart from corrected results. So a released schema may gain
a flag only to correct a result, or to refuse input that was misread or is ambiguous. Such a refusal
names the edit that settles it, and spares stored runs. Any other new meaning needs the next schema.
"""

from collections.abc import Mapping
from typing import Any, Final, Literal, get_args

from nodes.ledger.rules import Rule

Schema = Literal[1, 2, 3, 4, 5, 6]
SCHEMAS: Final[tuple[Schema, ...]] = get_args(Schema)
"""The schemas that this release reads, oldest first."""
LATEST_SCHEMA: Final = SCHEMAS[-1]


class Meanings:
    """The flags of one schema."""

    def __init__(self, version: Schema) -> None:
        self.version: Final = version

    @classmethod
    def of(cls, document: Mapping[str, Any]) -> Meanings:
        """The flags for an unvalidated scenario; the latest if it states no known schema."""
        return cls(
            next((schema for schema in SCHEMAS if schema == document.get("schema")), LATEST_SCHEMA)
        )

    strict_files = Rule(2)  # An ambiguity in a data file is an error instead of a warning.
    strict_units = Rule(3)  # An ambiguous unit or scale of a number is an error too.
    calendar_weekend = Rule(3)  # The weekend is that of the calendar's countries and markets.
    bank_holidays = Rule(3)  # A country's calendar includes bank holidays, not only public ones.
    strict_weights = Rule(4)  # A weight of metal without a unit is an error.
    explicit_amounts = Rule(5)  # Misleading amounts such as "100 BOND" or "500.000 EUR" are errors.
    doubtless_files = Rule(6)  # Whatever may have been misread in a data file is an error.
    refuses_slips = Rule(6)  # A value that was probably not meant, like price = 985, is an error.
    caseless_owners = Rule(6)  # Owners whose names differ only in letter case are one.
