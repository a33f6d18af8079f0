"""Follows an investor's accounts through planned *moves*, which are changes of custodian.

Each move opens an account at the new custodian. A scenario may write just ``ann`` for an account,
so the planner must know which of Ann's accounts that name means at each time.

For example, Ann moves from Exchange A to Bank B, so ``ann`` now means ``ann/bank-b``, her *home*
account. Something may stay behind at A, such as a frozen holding. If all of A's customers later
move to Bank C, those *leftovers* go to a new account ``ann/bank-c``, but her home stays at B. The
home changes only with a move of Ann herself, or of the customers of her current custodian.
"""

from collections.abc import Iterator
from typing import Final, NamedTuple

from scenarios.values.derived_ids import opening_ids


class Move(NamedTuple):
    """A planned ``move`` of an investor, or of all customers of a firm. Moves sort in the order
    in which they take effect."""

    at_us: int
    number: int
    """The number of moves that were planned before this one. It orders moves of equal time."""
    subject: str
    """The investor that moves, or the firm whose customers do."""
    to: str
    is_typed: bool
    """Whether a user typed the move into a running network."""


class Custody:
    """The accounts of one investor after a sequence of moves."""

    def __init__(self, investor: str, own: dict[str, str]) -> None:
        self._investor: Final = investor
        self.own: Final = own
        """Account id -> custodian, for the accounts that exist without any move."""
        self.custodians: Final = dict(own)
        """The custodian of each account: first those in ``own``, then in the order of opening."""
        self.moves: Final[list[Move]] = []
        self.home = ""
        """The account that the investor's name means; empty until a move has changed it."""
        self.lacks_id = False
        """Whether the last move found no valid id for its new account, and so changed nothing."""
        self._all_custodians: Final = set(own.values())
        self._current = set(own.values())
        self._unused_ids: Final[dict[str, Iterator[str]]] = {}
        """Custodian to which the investor has moved -> the ids left for new accounts there."""

    def apply(self, move: Move) -> str:
        """Follow the next move. Return the account that it opens; empty if it opens none."""
        self.moves.append(move)
        self.lacks_id = False
        # A move of a former custodian's customers concerns only leftovers, and keeps the home.
        is_moved = move.subject == self._investor or move.subject in self._current
        is_new_home = is_moved and not self._current <= {move.to}
        # Leftovers at a former custodian need an account at the new one too, but only one.
        needs_first_account = (
            move.subject in self._all_custodians and move.to not in self._unused_ids
        )
        if not (is_new_home or needs_first_account):
            return ""
        # A return to an earlier custodian also opens an account, with an id such as `ann/bank-b-2`,
        # because on the ledger only the opening of an account changes the custodian.
        ids = self._unused_ids.get(move.to) or opening_ids(self._investor, move.to, move.to)
        account = next((id_ for id_ in ids if id_ not in self.custodians), "")
        if not account:
            self.lacks_id = True
            return ""
        self._unused_ids[move.to] = ids
        self.custodians[account] = move.to
        self._all_custodians.add(move.to)
        if is_new_home:
            self.home = account
            self._current = {move.to}
        return account
