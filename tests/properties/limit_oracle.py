"""Judges a run of ``limited_markets`` from its scenario file and its exported tables alone.

It imports nothing from the ledger or the audit, and keeps no counters. Each figure is summed anew
from the accounts, and a holding period is looked up in the list of all that an investor received.
"""

import json
import re
from collections import Counter, defaultdict
from datetime import date, timedelta
from fractions import Fraction

CODES = ("E_ABROAD", "E_MAXBAL", "E_HOLDERS", "E_LOCKED")
BOND = "BOND"


def _minor(text: str) -> int:
    return 100 * int(text.split(maxsplit=1)[0])


def _limit(value: str | int) -> Fraction | int:
    return Fraction(value.removesuffix("%")) / 100 if isinstance(value, str) else value


class Oracle:
    """Replays the tables. ``errors`` lists what was wrong, and ``seen`` counts what occurred."""

    def __init__(self, market: dict) -> None:
        genesis = market["genesis"]
        [bond] = genesis["series"]
        self.errors: list[str] = []
        self.seen = Counter()
        self.may_withhold = genesis.get("rules_version", 12) >= 12
        self.judges_settled = genesis.get("rules_version", 14) >= 14
        self.parties = {party["id"]: party for party in genesis["parties"]}
        self.owners = {f"{id_}/cash": id_ for id_ in self.parties}
        self.limits = {name: _limit(value) for name, value in bond["rules"].items()}
        self.unit, self.maturity = _minor(bond["denomination"]), bond["maturity_date"]
        self.seizures_exceed = "limits" in genesis["policies"]["forced_transfer_exceeds"]
        self.today = market["calendar"]["start"]
        self.balances = Counter()
        for id_, party in self.parties.items():
            for text in party.get("balance", ()):
                self.balances[f"{id_}/cash", text.split()[-1], "free"] = _minor(text)
        self.received = defaultdict(list)
        self.trades, self.matched, self.bids, self.allotments = {}, [], {}, {}
        self.orders, self.wholes, self.cancelled = defaultdict(dict), {}, set()
        self.closed_abroad = set()

    def replay(self, transactions: list[dict], postings: list[dict]) -> None:
        """Judge a whole chain. Postings without a transaction are those of the ledger itself."""
        blocks = defaultdict(lambda: defaultdict(lambda: [None, []]))
        for row in transactions:
            blocks[row["height"]][row["position"]][0] = row
        for row in postings:
            blocks[row["height"]][row["position"]][1].append(row)
        for height, receipts in sorted(blocks.items()):
            for position, (transaction, rows) in sorted(receipts.items()):
                self.place = f"block {height}, position {position}"
                if transaction is None:
                    self._settle_matched(rows)
                else:
                    self._execute(transaction, rows)
                self._book(rows)
            self._check_waiting()

    # The four limits

    def _holdings(self) -> Counter:
        holdings = Counter()
        for (account, asset, _), amount in self.balances.items():
            if asset == BOND:
                holdings[self.owners[account]] += amount
        return holdings

    def _is_investor(self, owner: str) -> bool:
        return self.parties[owner]["role"] == "investor"

    def _figures(self, holdings: Counter) -> dict[tuple[str, str], int]:
        """Each figure by its refusal and, for a share, its investor."""
        home = self.parties["ministry"]["country"]
        foreign = [id_ for id_, party in self.parties.items() if party.get("country") != home]
        investors = list(filter(self._is_investor, self.parties))
        return {
            ("E_ABROAD", ""): sum(holdings[id_] for id_ in foreign),
            ("E_HOLDERS", ""): sum(holdings[id_] > 0 for id_ in investors),
            **{("E_MAXBAL", id_): holdings[id_] for id_ in investors},
        }

    def _exceeded(self, before: Counter, after: Counter, whole: int) -> set[str]:
        """The refusals of the limits whose figures grow, and end beyond them."""
        ceilings = {"E_HOLDERS": self.limits.get("max_investors")}
        for code, name in (("E_ABROAD", "max_abroad"), ("E_MAXBAL", "max_share")):
            ceilings[code] = self.limits[name] * whole if self.limits.get(name, 1) < 1 else None
        old = self._figures(before)
        return {
            code
            for (code, owner), figure in self._figures(after).items()
            if ceilings[code] is not None and figure > max(old[code, owner], ceilings[code])
        }

    def _forbidding(self, leg: dict, *, is_forced: bool = False) -> set[str]:
        """The refusals that a delivery deserves now."""
        seller, buyer = self.owners[leg["source"]], self.owners[leg["target"]]
        if seller == buyer or (is_forced and self.seizures_exceed):
            return set()
        before, after = self._holdings(), self._holdings()
        after[seller] -= leg["amount"]["amount"]
        after[buyer] += leg["amount"]["amount"]
        codes = self._exceeded(before, after, before.total())
        kept = sum(amount for end, amount in self.received[seller] if self.today < end)
        if kept and after[seller] < kept and not is_forced:
            codes.add("E_LOCKED")
        return codes

    # Transactions

    def _execute(self, row: dict, postings: list[dict]) -> None:
        body, type_name, code = json.loads(row["body"])["body"], row["type"], row["code"]
        leg = None
        if type_name in ("TRANSFER", "FORCED_TRANSFER") and body["amount"]["asset"] == BOND:
            leg = body
        elif type_name in ("DVP_ACCEPT", "DVP_SETTLE") and body["id"] in self.trades:
            leg = self.trades[body["id"]]["delivery"]
        # After the redemption, an accepted trade delivers its proceeds instead.
        if leg is not None and code in ("OK", *CODES) and self._holdings().total():
            self._judge_delivery(row, leg)
        elif code in CODES:
            self._error(f"{type_name} is refused with {code}, but delivers no bonds")
        elif type_name not in ("AUCTION_SETTLE", "OFFER_SETTLE") and +self._gains(postings):
            self._error(f"{type_name} delivers bonds")
        if code == "OK":
            self._follow(type_name, row["sender"], body, postings)

    def _judge_delivery(self, row: dict, leg: dict) -> None:
        code, is_forced = row["code"], row["type"] == "FORCED_TRANSFER"
        deserved = self._forbidding(leg, is_forced=is_forced)
        if code == "OK":
            is_own = self.owners[leg["source"]] == self.owners[leg["target"]]
            if self.limits:
                self.seen["own move" if is_own else row["type"]] += 1
            if deserved:
                self._error(f"{row['type']} succeeds despite {sorted(deserved)}")
            return
        self.seen[code] += 1
        if code not in deserved:
            self._error(f"{row['type']} is refused with {code}, and deserves {sorted(deserved)}")
        if leg["amount"]["amount"] > self._holdings()[self.owners[leg["source"]]]:
            return  # The seller lacks the bonds, so no smaller amount is promised to succeed.
        if self.may_withhold and "would have fitted" not in row["detail"]:
            return
        fitting = 0
        for amount in range(self.unit, leg["amount"]["amount"], self.unit):
            if not self._forbidding(leg | {"amount": {"amount": amount}}, is_forced=is_forced):
                fitting = amount
        if not re.search(rf"\b{fitting} would have fitted", row["detail"]):
            self._error(f"{fitting} would have fitted, but the refusal says: {row['detail']}")

    def _follow(self, type_name: str, sender: str, body: dict, postings: list[dict]) -> None:
        match type_name:
            case "DAY_OPEN":
                self.today = date.fromisoformat(body["date"])
            case "ACCOUNT_OPEN":
                self.owners[body["id"]] = body["owner"]
            case "SERIES_RESTRICT":
                self._restrict(body)
            case "DVP_PROPOSE":
                self.trades[body["id"]] = body
            case "DVP_MATCH":
                self.matched.append(self.trades[body["id"]])
            case "BID":
                self.bids[body["auction"], sender, body["reference"]] = body
            case "AUCTION_ALLOT":
                self.allotments[body["auction"]] = body["allotments"]
            case "AUCTION_SETTLE":
                self._settle_auction(body["auction"], postings)
            case "SUBSCRIBE":
                self.orders[body["offer"]][body["cash_account"]] = body
            case "OFFER_CLOSE" if body.get("cancel"):
                self.cancelled.add(body["offer"])
            case "OFFER_SETTLE":
                self._settle_offer(body["offer"], body.get("limit"), postings)
            case "COUPON_PAY" | "REDEEM":
                self.seen[type_name] += 1

    def _restrict(self, body: dict) -> None:
        self.seen["SERIES_RESTRICT"] += 1
        for field, value in body.items():
            name = field.removesuffix("_e4")
            if value is None:
                self.limits.pop(name, None)
            elif isinstance(value, int):
                self.limits[name] = value if name == field else Fraction(value, 1_000_000)
        if "hold_days" not in self.limits:
            self.received.clear()

    def _settle_auction(self, auction: str, postings: list[dict]) -> None:
        shares = []
        for share in sorted(self.allotments[auction], key=lambda share: share["reference"]):
            bid = self.bids[auction, share["dealer"], share["reference"]]
            shares.append((bid["securities_account"], share["amount"]))
        shares.sort(key=lambda share: self._waits(share[0]))
        whole = self._holdings().total() + sum(amount for _, amount in shares)
        self._judge_sale(("auction", auction), shares, whole, postings)

    def _settle_offer(self, offer: str, page: int | None, postings: list[dict]) -> None:
        orders = self.orders[offer]
        if self.limits:
            unsettled = sum(order["amount"]["amount"] for order in orders.values())
            self.wholes.setdefault(offer, self._holdings().total() + unsettled)
        served = [orders.pop(account) for account in sorted(sorted(orders), key=self._waits)[:page]]
        shares = [(order["securities_account"], order["amount"]["amount"]) for order in served]
        is_void = offer in self.cancelled or self.today >= self.maturity
        self._judge_sale(
            ("offer", offer), [] if is_void else shares, self.wholes.get(offer, 0), postings
        )

    def _waits(self, account: str) -> bool:
        """Whether an allotment to ``account`` settles after those at home."""
        country = self.parties[self.owners[account]].get("country")
        is_abroad = country != self.parties["ministry"]["country"]
        return self.judges_settled and is_abroad and self.limits.get("max_abroad", 1) < 1

    def _judge_sale(
        self, sale: tuple[str, str], shares: list[tuple[str, int]], whole: int, postings: list[dict]
    ) -> None:
        holdings, expected = self._holdings(), Counter()
        for account, amount in shares:
            gain = Counter({self.owners[account]: amount})
            before, after = holdings + expected, holdings + expected + gain
            codes = self._exceeded(before, after, whole)
            if not codes and self._waits(account):
                if "E_ABROAD" in self._exceeded(before, after, after.total()):
                    self.closed_abroad.add(sale)
                if sale in self.closed_abroad:
                    codes = {"E_ABROAD"}
            if codes:
                self.seen.update(f"lapse {code}" for code in codes)
            else:
                self.seen["allotment"] += bool(self.limits)
                expected += gain
        if (issued := +self._gains(postings)) != expected:
            self._error(f"a sale issues {dict(issued)}, and should issue {dict(expected)}")

    # Matched trades

    def _settle_matched(self, postings: list[dict]) -> None:
        gains = self._gains(postings)
        for trade in self.matched:
            leg = trade["delivery"]
            moved = {self.owners[leg["source"]]: -leg["amount"]["amount"]}
            moved[self.owners[leg["target"]]] = leg["amount"]["amount"]
            if gains == moved:
                if codes := self._forbidding(leg):
                    self._error(f"{trade['id']} settles despite {sorted(codes)}")
                self.seen["matched after a wait" if "waited" in trade else "matched"] += 1
                self.matched.remove(trade)
                return
        if any(gains.values()):
            self._error(f"the ledger moves {dict(gains)} without a matched trade")

    def _check_waiting(self) -> None:
        for trade in self.matched:
            legs = trade["delivery"], trade["payment"]
            if all(self._is_covered(leg) for leg in legs):
                trade["waited"] = True
                if not self._forbidding(trade["delivery"]):
                    self._error(f"{trade['id']} waits, though it fits")

    def _is_covered(self, leg: dict) -> bool:
        money = leg["amount"]
        return self.balances[leg["source"], money["asset"], "free"] >= money["amount"]

    # Balances

    def _gains(self, postings: list[dict]) -> Counter:
        gains = Counter()
        for row in postings:
            if row["asset"] == BOND:
                gains[self.owners[row["account"]]] += row["delta_minor"]
        return gains

    def _book(self, postings: list[dict]) -> None:
        for row in postings:
            self.balances[row["account"], row["asset"], row["partition"]] += row["delta_minor"]
        holdings = self._holdings()
        for owner, gain in self._gains(postings).items():
            if not holdings[owner]:
                self.received[owner].clear()
            elif gain > 0 and self._is_investor(owner) and "hold_days" in self.limits:
                end = self.today + timedelta(self.limits["hold_days"])
                self.received[owner].append((end, gain))

    def _error(self, text: str) -> None:
        self.errors.append(f"{self.place}: {text}")
