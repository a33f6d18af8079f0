"""The backing of a commodity's tokens by its vault's stock, and the shortfalls of a run.

Tokens such as gold stand for metal in a vault. The ledger knows the stock only as the vault reports
it. A *shortfall* is a period in which that stock is less than the tokens.
"""

from collections.abc import Callable

import msgspec

from chainsim.results.values.acts import AssetTotal
from scenarios.values.units import PPM


# ``A`` is the type in which quantities are given, such as ``AssetTotal``.
class Backing[A](msgspec.Struct, frozen=True, kw_only=True):
    """A commodity's stock, by its vault's word, against its tokens at one moment."""

    stock: A
    """The unencumbered quantity in the vault."""
    outstanding: A
    """The quantity of the tokens, including any that the issuer holds."""
    missing: A
    """The quantity of the tokens that the stock doesn't cover."""
    backed_ppm: int
    """The share of the tokens that the stock covers, in millionths; at most 100 %. It is rounded
    down, so that no shortfall reads as 100 %."""

    @property
    def is_short(self) -> bool:
        return self.backed_ppm < PPM


def backing_of[A](stock: int, outstanding: int, amount: Callable[[int], A]) -> Backing[A]:
    """The backing for two quantities in minor units. ``amount`` converts each to the type ``A``."""
    missing = max(0, outstanding - stock)
    return Backing(
        stock=amount(stock),
        outstanding=amount(outstanding),
        missing=amount(missing),
        backed_ppm=PPM * stock // outstanding if missing else PPM,
    )


class Shortfall(msgspec.Struct, frozen=True, kw_only=True):
    """A period in which the stock that a vault reported was less than the commodity's tokens."""

    lowest: Backing[AssetTotal]
    """The backing when its share was lowest."""
    max_missing: int
    """The largest quantity that was missing, including ``overdrawn``. Like the other quantities, it
    is in minor units."""
    from_us: int | None
    """When the shortfall began: at the vault's count, at the execution of its report, or at a mint
    beyond the count. Like ``until_us``, it is None if unknown."""
    until_us: int | None = None
    is_over: bool = False
    """Whether the tokens were covered again before the run ended."""
    is_recorded: bool = False
    """False if the ledger refused the vault's statements or never got them, and so kept
    the earlier stock."""
    sold: int = 0
    """The quantity that was delivered against payment during the period."""
    redeemed: int = 0
    """The quantity that holders took out of the vault during the period."""
    overdrawn: int = 0
    """The quantity that the ledger allowed to be redeemed beyond the vault's stock."""
    is_undelivered: bool = False
    """Whether the shortfall is known only from a count whose report never reached the ledger."""
    first_redemption: tuple[int, int] | None = None
    """The height of the block with the period's first redemption, and its index there."""
    last_redemption: tuple[int, int] | None = None

    def has_redemption_at(self, position: tuple[int, int]) -> bool:
        """Whether a redemption of its series at (height, index) was made during the period."""
        first, last = self.first_redemption, self.last_redemption
        return first is not None and last is not None and first <= position <= last
