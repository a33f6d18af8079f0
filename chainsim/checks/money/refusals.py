"""The ledger refuses a transaction only if one of its rules forbids it.

So an owner can spend free funds, an accepted trade can settle, and a funded coupon can be paid. The
check ignores which error code the ledger gave. It doesn't judge refusals of evidence, or of an
issue that is within rounding of the programme cap.
"""

# ``audit.py`` does the work: it reports each refused transaction to which its own copy of the rules
# has no objection. The *programme cap* limits the dollar value of outstanding securities.

from chainsim.checks.money.audit_step import REFUSALS, MoneyProperty


class WrongfulRefusals(MoneyProperty):
    """Checks that the audit has an objection to every refused transaction."""

    name = REFUSALS
    phrase = "the ledger refused a lawful transaction"

    def empty(self) -> str:
        counts = self.books.counts
        return "" if counts["refusals"] or counts["successes"] else "no transaction was executed"

    def held(self) -> str:
        return f"{self.books.counts['refusals']:,} refusals, none of a lawful transaction"
