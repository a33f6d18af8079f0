"""The rows of the growth benchmark that make a contract's table larger.

The benchmark compares the cost of one unit of work in a small and a large run. Each row builds a
scenario with ``n`` units, and its docstring names the unit for the printed table.
"""

from collections.abc import Iterator
from itertools import cycle

from chainsim.contracts import Contract, Table, call
from tools.growth.parts import SCENARIO, Files, steady

ROWS_PER_CALL = 20
"""A call adds many rows, so that the table outweighs the cost of consensus."""


class Journal(Contract):
    """Numbers its entries by the length of their table."""

    entries = Table(int)

    @call
    def append(self) -> None:
        for value in range(ROWS_PER_CALL):
            self.entries[len(self.entries)] = value


def appends(_random: object) -> Iterator[tuple[str, str]]:
    return cycle([("bank-a", "journal.append()")])


def crossing_orders(_random: object) -> Iterator[tuple[str, str]]:
    terms = "(face='100 USD BOND', price=100)"
    return cycle([("bank-a", f"book.buy{terms}"), ("bank-b", f"book.sell{terms}")])


def _with_calls(n: int, rate: int, flow: str, settings: str) -> Files:
    """The market of ``order-book`` with ``n`` calls of a flow of this module."""
    head = f"""
schema = 6
name = "growth"
extends = "order-book"
replace = ["workload", "faults", "steps", "expect", "contracts"]
duration = "{n // rate + 30}s"
consensus.signatures = "fast"
{settings}
"""
    return {SCENARIO: head + steady("calls", n, rate, flow=f"{__name__}:{flow}")}


def counted_rows(n: int) -> Files:
    """a call that adds 20 rows to a table, and asks for its length each time"""
    return _with_calls(n, 20, "appends", f'contracts.journal.code = "{__name__}:Journal"')


def cleared_orders(n: int) -> Files:
    """an order that rests in a book, until one call fills them all"""
    rate = 200
    settings = f"""
steps = [{{ at = "{n // rate + 5}s", call = "book.clear()", by = "central-bank" }}]
[contracts.book]
code = "chainsim.examples.contracts.order_book:OrderBook"
lot = "100 USD BOND"
operator = "central-bank"
"""
    return _with_calls(n, rate, "crossing_orders", settings)
