"""Counts the owners of a series (a bond or token) that has limits on its holders.

The limits are on the share held abroad, the share of one investor, the number of investors, and the
days for which an investor must hold. ``holder_limits.py`` applies them to this *census*.

The census belongs to the *audit*, which checks the ledger by keeping books of its own. So it is
built from the balance changes in the chain's receipts (or, on a recovered chain, from the inherited
balances), and never from the ledger's own counts. Amounts are in minor units.
"""

from collections import ChainMap
from collections.abc import MutableMapping
from typing import Final

import msgspec
from msgspec.structs import replace

from nodes.ledger.values.records import Party, Rules

LIMIT_FIELDS: Final = ("max_abroad_e4", "max_share_e4", "max_investors", "hold_days")


def has_limits(rules: Rules) -> bool:
    """Whether any limit on holders is set. Zero is a limit too."""
    return any(getattr(rules, name) is not msgspec.UNSET for name in LIMIT_FIELDS)


class Census(msgspec.Struct):
    """Each owner's total holding of one series, over all of the owner's accounts."""

    home: str
    """The issuer's country."""
    owned: MutableMapping[str, int] = msgspec.field(default_factory=dict)
    abroad: int = 0
    """The total held by owners whose country is not ``home``, or is unknown."""
    investors: int = 0
    """The number of investors with a holding."""

    def add(self, owner: Party, change: int) -> None:
        """Change an owner's holding."""
        before = self.owned.get(owner.id, 0)
        after = self.owned[owner.id] = before + change
        if owner.country != self.home:
            self.abroad += change
        if owner.role == "investor" and after and not before:
            self.investors += 1
        elif owner.role == "investor" and before and not after:
            self.investors -= 1

    def trial(self) -> Census:
        """A copy on which to try movements. Its cost doesn't depend on the number of owners."""
        return replace(self, owned=ChainMap({}, self.owned))
