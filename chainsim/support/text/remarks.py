"""A remark on a verb's outcome. Reading a stored summary needs this type, but not the verbs."""

from typing import Literal

import msgspec

RemarkKind = Literal["old-account", "left-behind", "unfinished", "caveat", "success"]
"""Worst first: a delivery to an account that a move had left, holdings that a move did not take
along, what a failed verb left on the ledger, an effect that the verb's author may not expect, and a
confirmation of what the verb asked for."""


class Remark(msgspec.Struct, frozen=True):
    """One clause on a verb's outcome, beyond its code."""

    kind: RemarkKind
    text: str

    @property
    def is_warning(self) -> bool:
        return self.kind != "success"
