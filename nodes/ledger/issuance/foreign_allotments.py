"""Keeps an auction or offer within ``max_abroad``, the limit on the share of a series (a security)
that is held abroad, even if some allotments *lapse* (fail to settle).

``limits.check_allotment`` measures an allotment against the whole sale as it was allotted. If a
buyer at home then fails, the foreign buyers would hold more than the limit allows. So allotments at
home settle first, and each foreign one is also measured against what is really outstanding. Once
one doesn't fit, it lapses with all foreign allotments of lower rank. The limit therefore also holds
between two transactions that settle parts of one offer.

``max_share`` gets no such second test: each lapse would raise the other buyers' shares, so that one
default could void a whole sale.
"""

from collections.abc import Callable, Iterable, Iterator
from typing import Final

import msgspec

from nodes.ledger.compliance.limits import format_percent, note_lapse
from nodes.ledger.context import TxContext
from nodes.ledger.instruments.pricing import PER_100_E4
from nodes.ledger.store.kinds import TALLY
from nodes.ledger.values import details
from nodes.ledger.values.codes import E_ABROAD, Refused
from nodes.ledger.values.records import Account, Series


class ForeignAllotments:
    """Orders and judges the foreign allotments of one sale. It does nothing unless the series
    limits the share that is held abroad."""

    def __init__(self, ctx: TxContext, series: Series, *, have_ended: bool = False) -> None:
        self._ctx: Final = ctx
        self._series: Final = series.id
        limit_e4 = series.rules.max_abroad_e4
        if limit_e4 is msgspec.UNSET or not ctx.rules.abroad_as_settled:
            limit_e4 = PER_100_E4
        self._limit_e4: Final = limit_e4
        self.have_ended = have_ended
        """Whether one has lapsed here, so that the remaining ones lapse too."""

    def home_first[T](self, ranked: Iterable[T], account_of: Callable[[T], str]) -> Iterator[T]:
        """Yield the allotments at home and then the foreign ones, both in the order of ``ranked``.
        ``account_of`` gives an account of an allotment's buyer."""
        foreign = []
        for allotment in ranked:
            if self._is_limited(account_of(allotment)):
                foreign.append(allotment)
            else:
                yield allotment
        yield from foreign

    def check(self, target: Account, face: int, name: str) -> None:
        """Raise E_ABROAD if an allotment that could otherwise settle must lapse, and note that in
        the receipt under the ``name`` of the bid or order."""
        if not self._is_limited(target.id):
            return
        abroad = self._ctx.existing((TALLY, self._series)).abroad + face
        outstanding = self._ctx.outstanding(self._series) + face
        if abroad * PER_100_E4 > self._limit_e4 * outstanding:
            self.have_ended = True
        if self.have_ended:
            percent = format_percent(self._limit_e4)
            detail = details.ABROAD_AS_SETTLED.text(asset=self._series, percent=percent)
            refusal = Refused(E_ABROAD, detail, target.owner)
            note_lapse(self._ctx, name, target, refusal)
            raise refusal

    def _is_limited(self, account: str) -> bool:
        """Whether there is a limit, and the owner of ``account`` is abroad."""
        if self._limit_e4 == PER_100_E4:
            return False
        home = self._ctx.existing((TALLY, self._series)).home
        return self._ctx.owner_of(account).country != home
