"""The table of a run's figures, in which a single figure can be read by its name."""

from contextlib import suppress
from typing import TYPE_CHECKING, Any

from chainsim.api.table import Table
from scenarios.tables.metric_text import figure_named


class FigureTable(Table):
    """A table with a row for each figure. A key that is no column names a figure as a limit does,
    such as ``"p99"`` or ``"longest outage"``, and gives that figure's ``value``."""

    def __missing__(self, key: object) -> Any:
        if isinstance(key, slice):
            return super().__missing__(key)
        values = dict(zip(self["name"], self["value"], strict=True))
        if key in values:  # Only this finds the figures of contracts.
            return values[key]
        try:
            name = figure_named(str(key))
        except ValueError as error:
            raise KeyError(f"{error}. The columns are {', '.join(self)}") from None
        if name not in values:
            raise KeyError(f"this run did not measure {name}")
        return values[name]

    # A dictionary's own ``in`` and ``get`` would ignore ``__missing__``.

    def __contains__(self, key: Any) -> bool:
        with suppress(KeyError):
            self[key]
            return True
        return False

    def get(self, key: str, default: Any = None, /) -> Any:
        """The column or the figure ``key``; ``default`` if there is neither."""
        try:
            return self[key]
        except KeyError:
            return default

    if TYPE_CHECKING:

        def __getitem__(self, key: str) -> Any: ...
