"""A slow, simple reference model of the ledger, for differential tests.

It follows the specification and shares no code with ``nodes.ledger``. It takes a transaction as a
type and plain fields, and returns a receipt code. ``naive_market`` adds auctions, sukuk, metal, the
programme cap and the validator set. Signatures and evidence are not modelled.
"""

import datetime
import pickle
from collections.abc import Iterator
from fractions import Fraction
from typing import Any

Fields = dict[str, Any]
FREE, RESERVED, FROZEN = 0, 1, 2
ONE_DAY = datetime.timedelta(days=1)
EDGES = {
    ("NONE", "NOC_GRANTED"), ("NOC_GRANTED", "APPLIED"), ("NOC_GRANTED", "LAPSED"),
    ("APPLIED", "LICENSED"), ("LICENSED", "SUSPENDED"), ("SUSPENDED", "LICENSED"),
    ("SUSPENDED", "REVOKED"),
}  # fmt: skip


class No(Exception):
    """Rejects a transaction; the argument is the receipt code."""


def need(condition: object, code: str) -> None:
    if not condition:
        raise No(code)


def next_day(day: datetime.date) -> datetime.date:
    day += ONE_DAY
    while day.weekday() >= 5:
        day += ONE_DAY
    return day


def last_day(day: datetime.date) -> datetime.date:
    day -= ONE_DAY
    while day.weekday() >= 5:
        day -= ONE_DAY
    return day


def pays_on(day: datetime.date) -> datetime.date:
    return day if day.weekday() < 5 else next_day(day)


def half_up(value: Fraction) -> int:
    return (value + Fraction(1, 2)).__floor__()


class NaiveLedger:
    """The reference ledger; ``do`` executes a transaction and returns its receipt code."""

    def __init__(
        self,
        parties: list[Fields],
        accounts: list[Fields],
        series: list[Fields],
        balances: dict[tuple[str, str], int],
        rows: list[dict[str, str]],
        first_day: datetime.date,
        exceeds: tuple[str, ...] = ("limits",),
        stops: bool = False,
    ) -> None:
        self.s: Fields = {
            "parties": {p["id"]: dict(p) for p in parties},
            "accounts": {a["id"]: dict(a) for a in accounts},
            "balances": {place: [amount, 0, 0] for place, amount in balances.items()},
            "freezes": [],
            "held": [],
            "barred": {},
            "keys": {p["id"]: p["public_key"] for p in parties},
            "dvps": {},
            "claims": [],
            "sent": {},
            "paused": False,
            "regulated": False,
            "day": None,
            "coupons": {},
            "passed": {},
            "redeemed": [],
            "fixes": {},
            "vault": {},
        }
        self.series = {item["id"]: item for item in series}
        self.rows = rows
        self.first_day = first_day
        self.exceeds, self.stops = exceeds, stops
        """Policies: the restrictions that a forced transfer overrides; whether a pause stops
        deadlines."""
        self.first_keys: dict[str, bytes] = dict(self.s["keys"])
        """Each party's original key, which it always uses to countersign."""
        self.signing = dict(self.first_keys)
        """Each party's key at the start of the block, which signs its requests in that block."""
        self.now_us = 0
        self.closes: list[tuple[datetime.date | None, Fields]] = []

    # Execution: check access, then apply the rule; a failure restores the state

    def at(self, now_us: int) -> None:
        """Begin a block at ``now_us``, expiring the trades that are past their deadline."""
        if self.s["paused"] and self.stops:
            for dvp in self.s["dvps"].values():
                dvp["deadline_us"] += now_us - self.now_us
        self.now_us = now_us
        self.signing = dict(self.s["keys"])
        for dvp in self.s["dvps"].values():
            if dvp["status"] in ("PROPOSED", "ACCEPTED") and dvp["deadline_us"] < now_us:
                self.release(dvp)
                dvp["status"] = "EXPIRED"

    def end(self, height: int) -> None:
        """End a block; a hook for subclasses."""

    def do(self, sender: str, type_name: str, cosigners: tuple[str, ...], fields: Fields) -> str:
        before = pickle.dumps(self.s)  # much quicker than a deep copy
        try:
            keys = self.s["keys"]
            need(self.signing.get(sender, keys[sender]) == keys[sender], "E_SIG")
            known = all(c in keys and keys[c] == self.first_keys[c] for c in cosigners)
            known = known and sender not in cosigners
            need(known and len(set(cosigners)) == len(cosigners), "E_SIG")
            self.allowed(sender, type_name, cosigners, fields)
            named = {"id_" if name == "id" else name: value for name, value in fields.items()}
            getattr(self, type_name.lower())(sender, cosigners, **named)
        except No as refusal:
            self.s = pickle.loads(before)
            return str(refusal)
        return "OK"

    def allowed(
        self, sender: str, type_name: str, cosigners: tuple[str, ...], fields: Fields
    ) -> None:
        me = self.s["parties"][sender]
        row = next(
            (
                row
                for row in self.rows
                if row["transaction"] == type_name
                and (me["role"] in row["initiator"].split("|") or row["initiator"] == "any")
            ),
            None,
        )
        if row is None:
            raise No("E_ROLE")
        through = type_name == "FORCED_TRANSFER" and "pause" in self.exceeds
        need(row["while_paused"] == "yes" or through or not self.s["paused"], "E_PAUSED")
        if row["licence_states"] not in ("", "any"):
            firm = me if me["role"] == "vasp" else self.s["parties"].get(me["custodian"])
            bound = me["role"] in ("vasp", "investor") and firm and firm["role"] == "vasp"
            need(not bound or firm["licence"] in row["licence_states"].split("|"), "E_LICENCE")
        roles = [self.s["parties"][c]["role"] for c in cosigners]
        wanted = row["co_signers"]
        if wanted == "another of the three":
            others = {"mof", "sbp", "pvara"} - {me["role"]}
            need(any(role in others for role in roles), "E_ROLE")
        elif wanted == "account owner":
            account = self.s["accounts"].get(fields["account"])
            need(account and account["owner"] in (sender, *cosigners), "E_ROLE")
        elif wanted:
            need(wanted in roles, "E_ROLE")

    # Looking things up

    def held(self, account: str, asset: str) -> list[int]:
        return self.s["balances"].setdefault((account, asset), [0, 0, 0])  # type: ignore[no-any-return]

    def move(self, asset: str, amount: int, source: tuple[str, int], to: tuple[str, int]) -> None:
        self.held(source[0], asset)[source[1]] -= amount
        self.held(to[0], asset)[to[1]] += amount

    def claimed(self, party: str, topic: str) -> bool:
        day = self.s["day"]
        return any(
            c["subject"] == party and c["topic"] == topic and not c["scope"]
            and not (c["expires"] and day and day > c["expires"])
            for c in self.s["claims"]
        )  # fmt: skip

    def account(self, id_: str) -> Fields:
        found: Fields | None = self.s["accounts"].get(id_)
        if found is None:
            raise No("E_UNVERIFIED")
        self.vouched(found["owner"])
        return found

    def vouched(self, party: str) -> None:
        found = self.s["parties"].get(party)
        need(found and party not in self.s["barred"], "E_UNVERIFIED")
        need(found["verified"] or self.claimed(party, "identity"), "E_UNVERIFIED")

    def firm(self, account: Fields) -> Fields | None:
        parties = self.s["parties"]
        owner = parties[account["owner"]]
        kept = account["custodian"]
        for id_ in (kept,) if kept else (owner["id"], owner["custodian"]):
            if id_ and parties[id_]["role"] == "vasp":
                return dict(parties[id_])
        return None

    def inflow(self, account: Fields) -> None:
        firm = self.firm(account)
        need(firm is None or firm["licence"] == "LICENSED", "E_LICENCE")

    def whole(self, asset: str, amount: int) -> None:
        need(amount % self.series.get(asset, {"denomination": 1})["denomination"] == 0, "E_DENOM")

    def require_unfrozen(self, account: str) -> None:
        """Reject the transaction if the account or its owner is frozen."""
        found = self.s["accounts"].get(account, {"owner": None})
        names = {("account", account), ("party", found["owner"])}
        need(not names & {order[0] for order in self.s["held"]}, "E_FROZEN")

    def covered(self, account: str, asset: str, amount: int, code: str) -> None:
        self.require_unfrozen(account)
        free, _, frozen = self.held(account, asset)
        need(free >= amount, "E_FROZEN" if free + frozen >= amount else code)

    def today(self) -> datetime.date:
        need(self.s["day"], "E_DATE")
        return self.s["day"]  # type: ignore[no-any-return]

    def modules(self, asset: str, source: Fields, to: Fields, amount: int, *, now: bool) -> None:
        rules = self.series.get(asset, {}).get("rules")
        if not rules or source["owner"] == to["owner"]:
            return
        self.holder(asset, rules, to, amount)
        self.sender(asset, rules, source, to, amount, now=now)

    def holder(self, asset: str, rules: Fields, to: Fields, amount: int) -> None:
        taker = self.s["parties"][to["owner"]]
        countries = rules.get("countries")
        need(not countries or taker["country"] in countries, "E_COUNTRY")
        for topic in rules.get("topics", ()):
            need(self.claimed(taker["id"], topic), "E_TOPIC")
        if "max_balance" in rules:
            total = sum(
                sum(parts)
                for (account, name), parts in self.s["balances"].items()
                if name == asset and self.s["accounts"].get(account, to)["owner"] == taker["id"]
            )
            need(total + amount <= rules["max_balance"], "E_MAXBAL")

    def sender(
        self, asset: str, rules: Fields, source: Fields, to: Fields, amount: int, *, now: bool
    ) -> None:
        if "window_limit" in rules:
            need(self.s["day"], "E_WINDOW")
            key = (source["owner"], asset)
            start, sent = self.s["sent"].get(key, (self.s["day"], 0))
            if (self.s["day"] - start).days >= rules["window_days"]:
                start, sent = self.s["day"], 0
            need(sent + amount <= rules["window_limit"], "E_WINDOW")
            if now:
                self.s["sent"][key] = (start, sent + amount)
        if rules.get("approval"):
            day = self.s["day"]
            good = [
                c for c in self.s["claims"]
                if (c["subject"], c["topic"], c["scope"]) == (source["owner"], "approval", asset)
                and c["amount"] >= amount and not (c["expires"] and day and day > c["expires"])
                and c["buyer"] in (None, to["owner"])
            ]  # fmt: skip
            need(good, "E_TOPIC")
            good = [c for c in good if c["buyer"]] or good
            least = min(c["amount"] for c in good)
            if now:
                self.s["claims"].remove(next(c for c in good if c["amount"] == least))

    # Parties, licences and claims

    def party_register(self, me: str, _: Any, id_: str, role: str, **more: Any) -> None:
        keeper = self.s["parties"][me]["role"] in ("vasp", "dealer")
        need(keeper == (role == "investor"), "E_ROLE")
        key = more.pop("public_key")
        need(id_ not in self.s["parties"] and key not in self.s["keys"].values(), "E_DUP")
        self.s["keys"][id_] = self.first_keys[id_] = key
        party = {"id": id_, "role": role, "licence": "NONE", "country": "PK", "verified": True}
        self.s["parties"][id_] = party | {"custodian": me if keeper else ""} | more

    def key_recover(self, me: str, _: Any, party: str, public_key: bytes) -> None:
        found = self.s["parties"].get(party)
        need(found, "E_UNVERIFIED")
        keeper = self.s["parties"][me]["role"] in ("vasp", "dealer")
        need(not keeper or found["custodian"] == me, "E_CUSTODY")
        need(public_key not in self.s["keys"].values(), "E_KEY")
        self.s["keys"][party] = public_key

    def party_bar(self, me: str, _: Any, party: str, order: str) -> None:
        found = self.s["parties"].get(party)
        need(found, "E_UNVERIFIED")
        need(found["role"] not in ("mof", "sbp", "pvara", "secp"), "E_ROLE")
        need(order, "E_NO_ORDER")
        need(party not in self.s["barred"], "E_DUP")
        self.s["barred"][party] = order

    def party_readmit(self, me: str, _: Any, party: str, order: str) -> None:
        need(order, "E_NO_ORDER")
        need(self.s["barred"].pop(party, None), "E_STATE")

    def regulations_commence(self, me: str, _: Any) -> None:
        need(not self.s["regulated"], "E_DUP")
        self.s["regulated"] = True

    def licence_set(self, me: str, _: Any, party: str, state: str) -> None:
        found = self.s["parties"].get(party)
        need(found and found["role"] == "vasp" and (found["licence"], state) in EDGES, "E_EDGE")
        if state == "APPLIED":
            need(self.s["regulated"], "E_NO_REGULATION")
            need(found.get("incorporated"), "E_NOT_INCORPORATED")
            need(found.get("goaml"), "E_EDGE")
        found["licence"] = state

    def goaml_attest(self, me: str, _: Any, party: str) -> None:
        found = self.s["parties"].get(party)
        need(found and found["licence"] == "NOC_GRANTED", "E_NO_NOC")
        found["goaml"] = True

    def secp_incorporate(self, me: str, _: Any, party: str) -> None:
        found = self.s["parties"].get(party)
        need(found and found["licence"] == "NOC_GRANTED", "E_NO_NOC")
        found["incorporated"] = True

    def claim_add(
        self, me: str, _: Any, subject: str, topic: str, scope: str = "",
        amount: int = 0, expires: datetime.date | None = None, buyer: str | None = None,
    ) -> None:  # fmt: skip
        role = self.s["parties"][me]["role"]
        known = ("identity", "approval") + (() if role == "pvara" else ("accredited",))
        need(topic in known, "E_TOPIC")
        need({subject, buyer or subject} <= self.s["parties"].keys(), "E_UNVERIFIED")
        need(not (expires and self.s["day"] and self.s["day"] > expires), "E_DATE")
        name = {"subject": subject, "topic": topic, "scope": scope, "issuer": me}
        day = self.s["day"]
        self.s["claims"] = [
            c for c in self.s["claims"]
            if any(c[k] != v for k, v in name.items())
            or (topic == "approval" and not (c["expires"] and day and day > c["expires"]))
        ]  # fmt: skip
        self.s["claims"].append(name | {"amount": amount, "expires": expires, "buyer": buyer})

    def claim_revoke(self, me: str, _: Any, subject: str, topic: str, scope: str = "") -> None:
        name = {"subject": subject, "topic": topic, "scope": scope, "issuer": me}
        left = [c for c in self.s["claims"] if any(c[k] != v for k, v in name.items())]
        found = self.s["parties"].get(subject)
        vouched = False
        if topic == "identity" and found and found["verified"]:
            authority = self.s["parties"][me]["role"] == "pvara" and not found["custodian"]
            vouched = found["custodian"] == me or authority
        need(len(left) < len(self.s["claims"]) or vouched, "E_ISSUER")
        self.s["claims"] = left
        if vouched:
            found["verified"] = False

    def account_open(self, me: str, cosigners: tuple[str, ...], id_: str, owner: str) -> None:
        found = self.s["parties"].get(owner)
        self.vouched(owner)
        if owner != me and found["custodian"] != me:
            keeper = self.s["parties"][me]["role"] in ("vasp", "dealer")
            need(found["role"] == "investor" and keeper and owner in cosigners, "E_CUSTODY")
            found["custodian"] = me
        need(id_ not in self.s["accounts"], "E_DUP")
        custodian = "" if owner == me else me
        self.s["accounts"][id_] = {"id": id_, "owner": owner, "custodian": custodian}

    # Cash and transfers

    def cash_mint(self, me: str, _: Any, account: str, amount: Fields) -> None:
        need(amount["asset"] == "PKR", "E_FUNDS")
        to = self.account(account)
        if to["custodian"]:
            self.inflow(to)
        self.held(account, "PKR")[FREE] += amount["amount"]

    def cash_burn(self, me: str, _: Any, account: str, amount: Fields) -> None:
        need(amount["asset"] == "PKR", "E_FUNDS")
        self.covered(account, "PKR", amount["amount"], "E_FUNDS")
        self.held(account, "PKR")[FREE] -= amount["amount"]

    def transfer(self, me: str, _: Any, source: str, target: str, amount: Fields) -> None:
        asset, quantity = amount["asset"], amount["amount"]
        giver = self.account(source)
        need(giver["owner"] == me, "E_ROLE")
        taker = self.account(target)
        self.inflow(taker)
        self.whole(asset, quantity)
        self.covered(source, asset, quantity, "E_FREE_BAL")
        self.modules(asset, giver, taker, quantity, now=True)
        self.move(asset, quantity, (source, FREE), (target, FREE))

    # Delivery versus payment

    def dvp_propose(
        self, me: str, _: Any, id_: str, counterparty: str, delivery: Fields, payment: Fields,
        deadline_us: int, settlement_date: datetime.date | None = None,
    ) -> None:  # fmt: skip
        need(id_ not in self.s["dvps"], "E_DUP")
        need(deadline_us >= self.now_us, "E_DEADLINE")
        asset = delivery["amount"]["asset"]
        need(asset in self.series and payment["amount"]["asset"] == "PKR", "E_STATE")
        self.whole(asset, delivery["amount"]["amount"])
        seller = self.account(delivery["source"])["owner"]
        buyer = self.account(payment["source"])["owner"]
        takes, paid = self.account(delivery["target"]), self.account(payment["target"])
        right = (takes["owner"], paid["owner"]) == (buyer, seller) and seller != buyer
        need(right and {me, counterparty} == {seller, buyer}, "E_ROLE")
        self.inflow(takes)
        self.inflow(paid)
        self.s["dvps"][id_] = {
            "proposer": me, "counterparty": counterparty, "status": "PROPOSED",
            "legs": [delivery, payment], "deadline_us": deadline_us, "due": settlement_date,
            "series": asset,
        }  # fmt: skip

    def live(self, id_: str, *wanted: str) -> Fields:
        found: Fields | None = self.s["dvps"].get(id_)
        if found is None:
            raise No("E_STATE")
        need(found["status"] != "EXPIRED", "E_DEADLINE")
        need(found["status"] in wanted, "E_STATE")
        return found

    def dvp_accept(self, me: str, _: Any, id_: str) -> None:
        dvp = self.live(id_, "PROPOSED")
        need(me == dvp["counterparty"], "E_ROLE")
        for leg, code in zip(dvp["legs"], ("E_FREE_BAL", "E_FUNDS"), strict=True):
            asset, quantity = leg["amount"]["asset"], leg["amount"]["amount"]
            to = self.account(leg["target"])
            self.inflow(to)
            self.modules(asset, self.account(leg["source"]), to, quantity, now=False)
            self.covered(leg["source"], asset, quantity, code)
            self.move(asset, quantity, (leg["source"], FREE), (leg["source"], RESERVED))
        dvp["status"] = "ACCEPTED"

    def dvp_settle(self, me: str, _: Any, id_: str) -> None:
        dvp = self.live(id_, "ACCEPTED")
        need(me in (dvp["proposer"], dvp["counterparty"]), "E_ROLE")
        need(not dvp["due"] or self.today() >= dvp["due"], "E_DATE")
        for leg in dvp["legs"]:
            for end in ("source", "target"):
                firm = self.firm(self.account(leg[end]))
                need(firm is None or firm["licence"] in ("LICENSED", "SUSPENDED"), "E_LICENCE")
        for leg in dvp["legs"]:
            asset, quantity = leg["amount"]["asset"], leg["amount"]["amount"]
            giver, taker = self.account(leg["source"]), self.account(leg["target"])
            self.require_unfrozen(leg["source"])
            self.modules(asset, giver, taker, quantity, now=True)
            self.move(asset, quantity, (leg["source"], RESERVED), (leg["target"], FREE))
        self.late_trade(id_, dvp)
        dvp["status"] = "SETTLED"

    def dvp_cancel(self, me: str, _: Any, id_: str) -> None:
        dvp = self.live(id_, "PROPOSED", "ACCEPTED")
        need(me in (dvp["proposer"], dvp["counterparty"]), "E_ROLE")
        self.release(dvp)
        dvp["status"] = "CANCELLED"

    def release(self, dvp: Fields) -> None:
        if dvp["status"] == "ACCEPTED":
            for leg in dvp["legs"]:
                place = leg["source"]
                asset, quantity = leg["amount"]["asset"], leg["amount"]["amount"]
                self.move(asset, quantity, (place, RESERVED), (place, FREE))

    # Orders of authorities

    def hold(self, me: str, order: str, account: str, party: str) -> list[Any]:
        return [("account", account) if account else ("party", party), me, order]

    def free_up(self, account: str, asset: str, enough: Any) -> None:
        """Cancel trades that reserve the asset, latest deadline first, until ``enough()``."""
        while not enough():
            trades = [
                (dvp["deadline_us"], id_)
                for id_, dvp in self.s["dvps"].items()
                if dvp["status"] == "ACCEPTED"
                and [account, asset] in [[g["source"], g["amount"]["asset"]] for g in dvp["legs"]]
            ]
            need(trades, "E_AMOUNT")
            last = self.s["dvps"][max(trades)[1]]
            self.release(last)
            last["status"] = "CANCELLED"

    def freeze(
        self, me: str, _: Any, order: str, amount: Fields | None = None, account: str = "",
        party: str = "",
    ) -> None:  # fmt: skip
        need(order, "E_NO_ORDER")
        if amount is None:
            need(account in self.s["accounts"] or party in self.s["parties"], "E_UNVERIFIED")
            hold = self.hold(me, order, account, party)
            need(hold not in self.s["held"], "E_DUP")
            self.s["held"].append(hold)
            return
        asset, quantity = amount["asset"], amount["amount"]
        self.free_up(account, asset, lambda: self.held(account, asset)[FREE] >= quantity)
        self.whole(asset, quantity)
        self.freeze_more(account, asset, me, order, quantity)
        self.move(asset, quantity, (account, FREE), (account, FROZEN))

    def freeze_more(self, account: str, asset: str, by: str, order: str, amount: int) -> None:
        for entry in self.s["freezes"]:
            if entry[:4] == [account, asset, by, order]:
                entry[4] += amount
                break
        else:
            self.s["freezes"].append([account, asset, by, order, amount])
        self.s["freezes"] = [entry for entry in self.s["freezes"] if entry[4]]

    def orders(self, account: str, asset: str) -> list[list[Any]]:
        return [entry for entry in self.s["freezes"] if entry[:2] == [account, asset]]

    def unfreeze(
        self, me: str, _: Any, order: str, amount: Fields | None = None, account: str = "",
        party: str = "",
    ) -> None:  # fmt: skip
        if amount is None:
            hold = self.hold(me, order, account, party)
            need(hold in self.s["held"], "E_NO_ORDER")
            self.s["held"].remove(hold)
            return
        asset, quantity = amount["asset"], amount["amount"]
        mine = [e for e in self.orders(account, asset) if e[2:4] == [me, order]]
        need(mine, "E_NO_ORDER")
        need(mine[0][4] >= quantity, "E_AMOUNT")
        self.whole(asset, quantity)
        self.freeze_more(account, asset, me, order, -quantity)
        self.move(asset, quantity, (account, FROZEN), (account, FREE))

    def forced_transfer(
        self, me: str, _: Any, source: str, target: str, amount: Fields, order: str,
        with_coupons: bool = False,
    ) -> None:  # fmt: skip
        asset, quantity = amount["asset"], amount["amount"]
        need(order, "E_NO_ORDER")
        need(source in self.s["accounts"], "E_UNVERIFIED")
        self.inflow(self.account(target))
        self.whole(asset, quantity)
        rules = self.series.get(asset, {}).get("rules")
        giver, taker = self.s["accounts"][source], self.s["accounts"][target]
        if rules and "limits" not in self.exceeds and giver["owner"] != taker["owner"]:
            self.holder(asset, rules, taker, quantity)
        need(source != target, "E_AMOUNT")
        parts = self.held(source, asset)
        self.free_up(source, asset, lambda: parts[FREE] + parts[FROZEN] >= quantity)
        free = parts[FREE]
        shortfall = max(0, quantity - free)
        self.move(asset, quantity - shortfall, (source, FREE), (target, FREE))
        self.move(asset, shortfall, (source, FROZEN), (target, FREE))
        entries = self.orders(source, asset)
        for entry in [e for e in entries if e[3] == order] + [e for e in entries if e[3] != order]:
            part = min(entry[4], shortfall)
            shortfall -= part
            self.freeze_more(*entry[:4], -part)
        if with_coupons and asset in self.series:
            self.take_along(asset, quantity, source, target)

    def pause(self, me: str, _: Any) -> None:
        need(not self.s["paused"], "E_STATE")
        self.s["paused"] = True

    def unpause(self, me: str, _: Any) -> None:
        need(self.s["paused"], "E_STATE")
        self.s["paused"] = False

    # Days, coupons, redemption

    def day_open(self, me: str, _: Any, date: datetime.date) -> None:
        day = self.s["day"]
        need(date == (next_day(day) if day else self.first_day), "E_DATE")
        kept = {name: self.s[name] for name in ("balances", "freezes", "dvps")}
        self.closes.append((day, pickle.loads(pickle.dumps(kept))))
        self.s["day"] = date

    def fixing(self, name: str, date: datetime.date, value: int) -> None:
        today = self.today()
        need(date >= today, "E_LATE")
        need(date <= today, "E_DATE")
        need((name, date) not in self.s["fixes"], "E_DUP")
        self.s["fixes"][name, date] = value

    def fx_fix(self, me: str, _: Any, date: datetime.date, rate_e4: int) -> None:
        self.fixing("fx", date, rate_e4)

    def price_fix(self, me: str, _: Any, date: datetime.date, metal: str, price_e4: int) -> None:
        self.fixing(metal, date, price_e4)

    def due_coupon(self, series: str, number: int) -> tuple[datetime.date, int]:
        """Return (unadjusted date, coupons paid so far); reject any coupon except the next."""
        need(series in self.series, "E_NOT_DUE")
        dates = self.series[series]["coupons"]
        first = sum(pays_on(day) < self.first_day for day in dates)
        done = first + sum(
            1 for (name, _), c in self.s["coupons"].items() if name == series and c["over"]
        )
        need(not (number <= len(dates) and number <= done), "E_DUP")
        need(number == done + 1 and number <= len(dates), "E_NOT_DUE")
        return dates[number - 1], done

    def at_close(self, day: datetime.date) -> Fields:
        """The snapshot of balances, freezes and trades at the close of a business day."""
        before = [kept for date, kept in self.closes if date is None or date <= day]
        return before[-1]

    def recorded(self, series: str) -> list[tuple[int, datetime.date]]:
        """The (number, record date) of each coupon whose record date has passed since genesis."""
        days = [last_day(pays_on(day)) for day in self.series[series]["coupons"]]
        first, today = last_day(self.first_day), self.s["day"]
        return [(n, day) for n, day in enumerate(days, 1) if today and first <= day < today]

    def earns(self, series: str, number: int, quantity: int) -> int:
        """The coupon on ``quantity``: half the annual rate for bonds, actual/365 for sukuk."""
        terms = self.series[series]
        year = Fraction(quantity * terms["coupon_e4"], 1_000_000)
        if terms["instrument"] != "sukuk":
            return half_up(year / 2)
        dates = [terms["issue"], *terms["coupons"]]
        return half_up(year * (dates[number] - dates[number - 1]).days / 365)

    def own(self, series: str, account: str) -> bool:
        issuer = self.series[series]["issuer_account"]
        return bool(self.s["accounts"][account]["owner"] == self.s["accounts"][issuer]["owner"])

    def waits(self, series: str, number: int, account: str) -> bool:
        coupon = self.s["coupons"].get((series, number), {"over": False, "last": ""})
        return not coupon["over"] and account > coupon["last"]

    def take_along(self, series: str, quantity: int, source: str, target: str) -> None:
        """Move unpaid coupons with a forced transfer, except the part owed to pending buyers."""
        for number, day in self.recorded(series):
            held = sum(self.at_close(day)["balances"].get((source, series), (0,)))
            amount = self.earns(series, number, held)
            amount -= self.earns(series, number, max(0, held - quantity))
            left = self.owed(series, number).get(source, (0,))[0]
            left -= self.promised(series, number, source)
            amount = min(amount, left)
            if amount > 0 and self.waits(series, number, source):
                need(self.waits(series, number, target), "E_STATE")
                self.pass_on(series, number, amount, source, target, source)

    def promised(self, series: str, number: int, seller: str) -> int:
        """The part of a coupon that the seller owes to the buyers in its pending trades."""
        return sum(
            amount
            for id_, dvp in self.s["dvps"].items()
            if dvp["status"] == "ACCEPTED" and dvp["legs"][0]["source"] == seller
            for at, amount in self.claims(id_, dvp)
            if at == number and dvp["legs"][0]["amount"]["asset"] == series
        )

    def late_trade(self, id_: str, dvp: Fields) -> None:
        """Pass to the buyer the coupons whose record date fell while the trade was pending."""
        giver, taker = (dvp["legs"][0][end] for end in ("source", "target"))
        series = dvp["series"]
        for number, amount in self.claims(id_, dvp):
            has_it = self.held(giver, "PKR")[FREE] >= amount
            payer = giver if has_it else dvp["legs"][1]["target"]
            self.pass_on(series, number, amount, giver, taker, payer)

    def claims(self, id_: str, dvp: Fields) -> Iterator[tuple[int, int]]:
        """Yield (coupon number, cash) that the seller owes the buyer if the trade settles now."""
        giver, series = dvp["legs"][0]["source"], dvp["series"]
        for number, day in self.recorded(series):
            then = self.at_close(day)
            left = sum(then["balances"].get((giver, series), (0,)))
            for name, other in sorted(then["dvps"].items()):
                leg = other["legs"][0]
                place = (leg["source"], leg["amount"]["asset"])
                due = not other["due"] or other["due"] <= day
                if other["status"] == "ACCEPTED" and due and place == (giver, series):
                    before, left = left, left - leg["amount"]["amount"]
                    if name == id_:
                        amount = self.earns(series, number, before)
                        yield number, amount - self.earns(series, number, left)

    def pass_on(
        self, series: str, number: int, amount: int, giver: str, taker: str, payer: str
    ) -> None:
        """Transfer a coupon claim: as an entitlement if both are unpaid, otherwise in cash."""
        if not amount:
            return
        if not self.waits(series, number, min(giver or taker, taker)):
            self.covered(payer, "PKR", amount, "E_FUNDS")
            self.move("PKR", amount, (payer, FREE), (taker, FREE))
            return
        for account, change in ((giver, -amount), (taker, amount)):
            key = (series, number, account)
            self.s["passed"][key] = self.s["passed"].get(key, 0) + change

    def owed(self, series: str, number: int) -> dict[str, tuple[int, int, list[list[Any]]]]:
        """For each account: (coupon cash, its frozen part, freezes at the record date)."""
        day = last_day(pays_on(self.series[series]["coupons"][number - 1]))
        then = self.at_close(day)
        found = {}
        for account in self.s["accounts"]:
            quantity = sum(then["balances"].get((account, series), (0,)))
            passed = self.s["passed"].get((series, number, account), 0)
            cash = self.earns(series, number, quantity) + passed
            if cash and not self.own(series, account):
                entries = [e for e in then["freezes"] if e[:2] == [account, series]]
                frozen = sum(e[4] for e in entries)
                part = half_up(
                    Fraction(self.earns(series, number, quantity) * frozen, quantity or 1)
                )
                if part:
                    part = min(part, cash - self.promised(series, number, account))
                found[account] = (cash, part, entries)
        return found

    def coupon_declare(self, me: str, _: Any, series: str, number: int) -> None:
        day, _done = self.due_coupon(series, number)
        need((series, number) not in self.s["coupons"], "E_DUP")
        need(self.today() >= pays_on(day), "E_NOT_DUE")
        self.s["coupons"][series, number] = {"over": False, "last": ""}

    def coupon_pay(
        self, me: str, _: Any, series: str, number: int, limit: int | None = None
    ) -> None:
        self.due_coupon(series, number)
        coupon = self.s["coupons"].get((series, number))
        need(coupon, "E_NOT_DUE")
        owed = {a: what for a, what in self.owed(series, number).items() if a > coupon["last"]}
        page = sorted(owed)[:limit]
        self.pay_all(series, {account: owed[account] for account in page})
        coupon["last"] = max((coupon["last"], *page))
        coupon["over"] = len(page) == len(owed)

    def pay_all(self, series: str, owed: dict[str, tuple[int, int, list[list[Any]]]]) -> None:
        """Pay each account from the issuer, freezing the income of frozen securities."""
        issuer = self.series[series]["issuer_account"]
        total = sum(cash for cash, _, _ in owed.values())
        self.covered(issuer, "PKR", total, "E_FUNDS")
        self.held(issuer, "PKR")[FREE] -= total
        for account, (cash, part, entries) in owed.items():
            self.held(account, "PKR")[FREE] += cash - part
            self.held(account, "PKR")[FROZEN] += part
            shares = [part * e[4] // sum(x[4] for x in entries) for e in entries] if part else []
            for index, (entry, share) in enumerate(zip(entries, shares, strict=bool(part))):
                extra = part - sum(shares) if index == 0 else 0
                if share + extra:
                    self.freeze_more(account, "PKR", entry[2], entry[3], share + extra)

    def securities_cancel(self, me: str, _: Any, account: str, amount: Fields) -> None:
        series, quantity = amount["asset"], amount["amount"]
        need(series in self.series, "E_STATE")
        need(account in self.s["accounts"] and self.own(series, account), "E_ROLE")
        self.whole(series, quantity)
        self.covered(account, series, quantity, "E_FREE_BAL")
        self.held(account, series)[FREE] -= quantity

    def redeem(self, me: str, _: Any, series: str, limit: int | None = None) -> None:
        need(series in self.series, "E_NOT_MATURE")
        need(series not in self.s["redeemed"], "E_DUP")
        terms = self.series[series]
        need(self.today() >= pays_on(terms["maturity"]), "E_NOT_MATURE")
        coming = [day for day in terms["coupons"] if pays_on(day) >= self.first_day]
        over = [c for (name, _), c in self.s["coupons"].items() if name == series and c["over"]]
        need(len(over) == len(coming), "E_NOT_DUE")
        for dvp in self.s["dvps"].values():
            asset = dvp["legs"][0]["amount"]["asset"]
            if asset == series and dvp["status"] == "PROPOSED":
                dvp["status"] = "CANCELLED"
        everybody = sorted(
            account
            for (account, asset), parts in self.s["balances"].items()
            if asset == series and sum(parts)
        )
        page = everybody[:limit]
        sold = {account: self.held(account, series)[RESERVED] for account in page}
        issuer = self.series[series]["issuer_account"]
        owed = {
            account: (parts[FREE] + parts[FROZEN], parts[FROZEN], self.orders(account, series))
            for account in page
            if not self.own(series, account) and (parts := self.held(account, series))
        }
        total = sum(sold.values()) + sum(cash for cash, _, _ in owed.values())
        self.covered(issuer, "PKR", total, "E_FUNDS")
        for account, amount in sold.items():
            self.move("PKR", amount, (issuer, FREE), (account, RESERVED))
        self.pay_all(series, owed)
        for dvp in self.s["dvps"].values():
            leg = dvp["legs"][0]
            sale = (dvp["status"], leg["amount"]["asset"]) == ("ACCEPTED", series)
            if sale and leg["source"] in page:
                paid = leg | {"amount": leg["amount"] | {"asset": "PKR"}}
                dvp["legs"] = [paid, dvp["legs"][1]]
        for account in page:
            self.s["balances"][account, series] = [0, 0, 0]
        gone = [e for e in self.s["freezes"] if e[1] == series and e[0] in page]
        self.s["freezes"] = [e for e in self.s["freezes"] if e not in gone]
        if len(page) == len(everybody):
            self.s["redeemed"].append(series)
