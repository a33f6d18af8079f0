"""The opening balances plus the settled rows of the table of settlements equal the final balances.

The table's amounts come from signed transactions and the securities' terms, whereas the balances
come from the postings. So the check shows that the figures about money omit no movement and count
none twice (docs/reference/figures.md). Draws and repayments of credit have no rows, so the
check adds them to the sum. The check has no verdict if the ledger itself moved other amounts than
were owed.
"""

# The *table of settlements* is a part of a run's results, with a row for each payment, delivery or
# coupon. *Postings* are the balance changes in the ledger's receipts.

from collections import defaultdict
from collections.abc import Iterable, Mapping

from chainsim.checks.base import Check, Text
from chainsim.checks.context import CheckContext
from chainsim.checks.money.audit_step import MoneyProperty
from chainsim.checks.money.obligations import SettledObligations


class Reconciliation(MoneyProperty):
    """Checks that the table of settlements explains every change of a balance."""

    name = "settlements"
    phrase = "the list of settlements does not add up to the final balances"
    formal = True

    def __init__(self, context: CheckContext) -> None:
        super().__init__(context)
        self._balances: int | None = None
        """The number of balances that the table changes; None until ``compare`` is called."""
        self._is_moot = False
        """Whether a difference may be the ledger's fault, so that the table can't be judged."""

    def compare(
        self, moved: Mapping[tuple[str, str], int], at_us: int, others: Iterable[Check]
    ) -> None:
        """Compare the net amounts that the table ``moved``, by (account, asset), with the books.
        ``others`` are the run's checks, which tell whether the ledger kept its rules."""
        self._balances = len(moved)
        changes = defaultdict[tuple[str, str], int](int)
        opening, final = self.context.opening, self.books.balances
        for key in opening.keys() | final.keys():
            if change := final.get(key, 0) - opening.get(key, 0):
                changes[key[:2]] += change
        wrong = sorted(
            key for key in changes.keys() | moved.keys() if changes[key] != moved.get(key, 0)
        )
        self._is_moot = bool(wrong) and any(map(_found_money_violation, others))
        if self._is_moot:
            return
        for holding in wrong:
            account, asset = holding
            actual, listed = (self.shown(side.get(holding, 0), asset) for side in (changes, moved))
            what = "{} changed by {}, but its settlements add up to {}"
            self.fail(at_us, "", self.books.counts["blocks"], Text(what, account, actual, listed))

    def empty(self) -> str:
        if self._balances is None:
            return "it is judged when the run ends"
        if self._is_moot:
            return "the ledger moved other amounts than were owed"
        return "" if self._balances else "nothing was settled"

    def held(self) -> str:
        return f"the table explains the changes of all {self._balances:,} balances"


def _found_money_violation(check: Check) -> bool:
    """Whether ``check`` has found that the ledger broke a rule about money."""
    is_excused = isinstance(check, SettledObligations) and bool(check.excused)
    return is_excused or (check.kind == "money" and bool(check.findings))
