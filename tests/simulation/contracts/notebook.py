"""A contract with a table of any length, whose rows contain text that a sender chose."""

from dataclasses import dataclass
from decimal import Decimal

from chainsim.contracts import Contract, Table, call
from scenarios.loader import load
from scenarios.schema import Scenario

FORMULA = "=HYPERLINK(1)"
MARKUP = "<img src=x>[bold]\x1b[31mred"


@dataclass(frozen=True)
class Note:
    text: str
    change: Decimal
    tags: dict[str, int]


class Notebook(Contract):
    notes = Table(Note)

    @call
    def fill(self, count: int) -> None:
        for number in range(count):
            self.notes[number] = Note(FORMULA, Decimal("-1.50"), {})

    @call
    def rewrite(self) -> None:
        self.notes[0] = Note(MARKUP, Decimal(2), {FORMULA: 1})
        del self.notes[1]


def notebook(rows: int) -> Scenario:
    """Fills the table after 1 s. After 3 s, it rewrites row 0 and deletes row 1."""
    steps = (
        f'{{ at = "1s", call = "book.fill(count={rows})", by = "bank-a" }}',
        '{ at = "3s", call = "book.rewrite()", by = "bank-a" }',
    )
    code = f'contracts.book.code="{__name__}:Notebook"'
    return load(
        "sandbox",
        [
            "consensus.signatures=fast",
            "duration=6s",
            "workload=[]",
            code,
            f"steps=[{', '.join(steps)}]",
        ],
    )
