"""Defines ``Remark``, a note that a run's summary adds to the outcome of a verb.

A *verb* is a scripted action such as ``pay`` or ``move`` (an investor's change of custodian). The
type has its own module so that a stored summary can be read without importing the verbs.
"""

from typing import Literal

import msgspec

RemarkKind = Literal["old-account", "left-behind", "unfinished", "caveat", "success"]
"""The kinds of remark, worst first.

- ``old-account``: something was delivered to an account that its owner had left in a move.
- ``left-behind``: a move did not transfer all holdings.
- ``unfinished``: a failed verb left something on the ledger.
- ``caveat``: the verb had an effect that its author may not expect.
- ``success``: the verb did what it was asked to do.
"""


class Remark(msgspec.Struct, frozen=True):
    """One clause that says more about a verb's outcome than its result code does."""

    kind: RemarkKind
    text: str

    @property
    def is_warning(self) -> bool:
        return self.kind != "success"
