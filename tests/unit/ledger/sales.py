"""Whole auctions and offers on a ledger whose blocks the money checks can judge.

Ali and the second dealer are abroad. Amounts are in lots of 10 million minor units.
"""

from collections.abc import Iterable, Sequence
from typing import Any, Final

from msgspec.structs import replace

from nodes.ledger.conventions.calendar import next_business_day
from nodes.ledger.genesis import OpeningBalance
from nodes.ledger.values.receipts import Receipt
from nodes.ledger.values.records import Rules
from nodes.ledger.versions import LATEST_RULES
from tests.unit.checks.ledger_story import TracedDesk
from tests.unit.ledger.samples import bid_body
from tests.unit.ledger.support import BILL, GENESIS, PIB, money

LOT: Final = PIB.denomination
ABROAD: Final = ("ali", "dealer-2")
RATE_E4: Final = 1_500_000
"""At this rate, a lot is worth 66,666 2/3 US cents."""

type Purchases = Sequence[tuple[str, int]]
"""Buyers and their lots; in an auction, the best bid first."""


class SalesDesk(TracedDesk):
    """A market whose bond has the limits ``rules``, and whose only holdings are ``opening``."""

    def __init__(
        self,
        opening: Purchases = (),
        cap_cents: int = 10**12,
        version: int = LATEST_RULES,
        **rules: Any,
    ) -> None:
        cash = [balance for balance in GENESIS.balances if balance.asset == "PKR"]
        cash.append(OpeningBalance(account="mof/proceeds", asset="PKR", amount=10_000 * LOT))
        bonds = [
            OpeningBalance(account=f"{id_}/main", asset=PIB.id, amount=n * LOT, fx_rate_e4=RATE_E4)
            for id_, n in opening
        ]
        parties = [replace(it, country="AE") if it.id in ABROAD else it for it in GENESIS.parties]
        super().__init__(
            replace(
                GENESIS,
                rules_version=version,
                parties=tuple(parties),
                series=(replace(PIB, rules=Rules(**rules)), BILL),
                balances=(*cash, *bonds),
                policies=replace(GENESIS.policies, programme_cap_cents=cap_cents),
            )
        )
        self.open_day()

    def lots(self, owner: str, series: str = PIB.id) -> int:
        return self.ledger.balance(f"{owner}/main", series) // LOT

    @property
    def used_cents(self) -> int:
        programme = self.ledger.get("programme")
        return programme.locked_cents if programme else 0

    def auction(
        self, bids: Purchases, failing: Iterable[str] = (), rate_e4: int = RATE_E4
    ) -> Receipt:
        """Allot all bids, freeze the ``failing`` dealers, and return the settlement's receipt."""
        id_, total = f"a{self.ledger.height}", sum(lots for _, lots in bids) * LOT
        self.ok("sbp", "AUCTION_OPEN", id=id_, series=PIB.id, target=total)
        shares = []
        for number, (dealer, lots) in enumerate(bids, 1):
            bid = replace(bid_body(dealer, number, lots * LOT, 950_000 - number), auction=id_)
            assert self.send(dealer, bid).code == "OK"
            shares.append({"dealer": dealer, "reference": number, "amount": lots * LOT})
        self.ok("sbp", "AUCTION_CLOSE", auction=id_, cutoff_e4=950_000 - len(bids), amount=total)
        self.ok("sbp", "AUCTION_ALLOT", auction=id_, allotments=shares)
        self._next_day(rate_e4)
        self.freeze(failing)
        return self.do("sbp", "AUCTION_SETTLE", auction=id_)

    def close_offer(
        self,
        orders: Purchases,
        rate_e4: int = RATE_E4,
        series: str = PIB.id,
        *,
        buyback: bool = False,
    ) -> str:
        """Take the orders of an offer of just their size, and return its id when it is due."""
        id_, size = f"o{self.ledger.height}", money(sum(n for _, n in orders) * LOT, series)
        due = next_business_day(self.ledger.get("day").date, self.ledger.closed)
        terms = {"price_e4": 940_000, "settlement_date": due, "buyback": buyback}
        self.ok("mof", "OFFER_OPEN", "sbp", id=id_, amount=size, **terms)
        for buyer, lots in orders:
            accounts = {"cash_account": f"{buyer}/main", "securities_account": f"{buyer}/main"}
            kind = "TENDER" if buyback else "SUBSCRIBE"
            self.ok(buyer, kind, offer=id_, amount=money(lots * LOT, series), **accounts)
        self.ok("sbp", "OFFER_CLOSE", offer=id_)
        self._next_day(rate_e4)
        return id_

    def settle_offer(self, id_: str, page: int | None = None) -> None:
        while self.ledger.get("offer", id_).status != "SETTLED":
            self.ok("sbp", "OFFER_SETTLE", offer=id_, limit=page)

    def transfer(self, seller: str, buyer: str, lots: int) -> None:
        accounts = {"source": f"{seller}/main", "target": f"{buyer}/main"}
        self.ok(seller, "TRANSFER", amount=money(lots * LOT, PIB.id), **accounts)

    def freeze(self, owners: Iterable[str]) -> None:
        for owner in owners:
            self.ok("pvara", "FREEZE", account=f"{owner}/main", order="court")

    def _next_day(self, rate_e4: int) -> None:
        day = next_business_day(self.ledger.get("day").date, self.ledger.closed)
        self.skip_to(day)
        self.ok("sbp", "FX_FIX", date=day, rate_e4=rate_e4)
