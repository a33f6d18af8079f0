"""A table of results that pandas accepts and Jupyter displays."""

from collections.abc import Iterable, Iterator, Sequence
from decimal import Decimal
from html import escape
from importlib import import_module
from itertools import islice
from typing import TYPE_CHECKING, Any, Final, NoReturn, Self

from chainsim.support.exit_codes import Refused
from chainsim.support.install_advice import install_command
from chainsim.support.text.columns import align_columns
from chainsim.support.text.foreign import sanitise_text
from chainsim.support.text.hints import GivesHints

SHOWN_ROWS: Final = 20
SHOWN_CHARACTERS: Final = 120


class Table(GivesHints, dict[str, list[Any]]):
    """Named columns of equal length, for ``pandas.DataFrame(table)``.

    As with a data frame, ``table[name]`` is a column, iteration yields the columns' names, and
    ``len`` is the number of rows. A slice, as in ``table[:3]``, is a table of those rows. A missing
    value is None.
    """

    note: str = ""
    """The reason why the table is empty, if the run can't have such rows."""
    lookup_advice: str = "read the rows as table.rows()"
    """The advice for a ``{key}`` that names no column."""

    @classmethod
    def of(cls, columns: Sequence[str], rows: Iterable[Sequence[object]]) -> Self:
        """A table of ``rows``, each with one value per column."""
        table = cls({name: [] for name in columns})
        for row in rows:
            for column, value in zip(table.values(), row, strict=True):
                column.append(value)
        return table

    def __missing__(self, key: object) -> Any:
        if isinstance(key, slice):
            return type(self)({name: column[key] for name, column in self.items()})
        advice = self.lookup_advice.format(key=key)
        if isinstance(key, int):
            advice = "read a row as table.rows()[0]"
        raise KeyError(f"no column {key}; {advice}; the columns are {', '.join(self)}")

    if not TYPE_CHECKING:  # a type checker would accept every name

        def __getattr__(self, name: str) -> NoReturn:
            advice = "read a column as table[NAME], and the rows as table.rows()"
            problem = f"a table has no attribute {name!r}; {advice}"
            raise AttributeError(f"{problem}\n  columns: {', '.join(self)}", name=name, obj=None)

    def __len__(self) -> int:
        return len(next(iter(self.values()), ()))

    def rows(self) -> list[dict[str, Any]]:
        """The rows, each keyed by column name."""
        return [dict(zip(self, row, strict=True)) for row in self._rows()]

    def to_pandas(self) -> Any:
        """A ``pandas.DataFrame`` in which integer columns with gaps stay exact integers."""
        try:
            pandas = import_module("pandas")
        except ImportError:
            raise Refused(f"to_pandas needs pandas. Run: {install_command('pandas')}") from None
        return pandas.DataFrame(
            {
                name: pandas.array(column) if _is_sparse_integers(column) else column
                for name, column in self.items()
            }
        )

    def _rows(self) -> Iterator[tuple[Any, ...]]:
        return zip(*self.values(), strict=True)

    def _shown(self) -> list[list[str]]:
        """The header and the first rows, as text."""
        rows = (tuple(self), *islice(self._rows(), SHOWN_ROWS))
        return [list(map(_format_cell, self, row)) for row in rows]

    def _footer(self) -> str:
        count = f"{len(self):,} row{'' if len(self) == 1 else 's'}"
        if self.note:
            return f"{count}: {self.note}"
        return f"the first {SHOWN_ROWS} of {count}" if len(self) > SHOWN_ROWS else count

    def __repr__(self) -> str:
        lines = map(str.rstrip, align_columns(self._shown()))
        advice = "; loop over .rows()" if self else ""
        return "\n".join([*lines, f"({self._footer()}{advice})"])

    def _repr_html_(self) -> str:
        head, *body = (
            "<tr>" + "".join(f"<{tag}>{escape_html(cell)}</{tag}>" for cell in row) + "</tr>"
            for number, row in enumerate(self._shown())
            for tag in ["td" if number else "th"]
        )
        table = f"<table><thead>{head}</thead><tbody>{''.join(body)}</tbody></table>"
        return without_math_typesetting(f"{table}<p>{self._footer()}</p>")


def escape_html(text: str) -> str:
    """Escapes untrusted text for HTML."""
    return escape(sanitise_text(text))


def without_math_typesetting(html: str) -> str:
    """Wraps HTML so that Jupyter doesn't typeset the text between two dollar signs."""
    return f'<div class="tex2jax_ignore mathjax_ignore">{html}</div>'


def _format_cell(column: str, value: object) -> str:
    if type(value) in (int, Decimal) and str(column).endswith(("_minor", "_major")):
        return f"{value:,}"
    text = "" if value is None else " ".join(sanitise_text(str(value)).split())
    return text if len(text) <= SHOWN_CHARACTERS else text[: SHOWN_CHARACTERS - 1] + "…"


def _is_sparse_integers(column: list[Any]) -> bool:
    """Whether a column mixes 64-bit integers with None, which pandas would turn into floats."""
    types = set(map(type, column))
    return types == {int, type(None)} and all(abs(value or 0) < 2**63 for value in column)
