"""Runs random valid and invalid transactions on the ledger and its reference model."""

import csv
import datetime
from collections.abc import Callable
from pathlib import Path
from typing import Any

from msgspec.structs import replace

from consensus.messages import Request
from nodes.ledger.genesis import Genesis, OpeningBalance
from nodes.ledger.store.kinds import BALANCE
from nodes.ledger.store.state import of_kind
from nodes.ledger.transactions import body_of
from nodes.ledger.values.records import Rules, Series
from scenarios.support.rng import Stream
from tests.properties.naive_ledger import NaiveLedger, next_day
from tests.unit.ledger.support import BILL, GENESIS, MILLION, PIB, Desk, key, money

ROOT = Path(__file__).parents[2]
ROLES_CSV = ROOT / "nodes" / "ledger" / "roles.csv"
FIRST = datetime.date(2021, 3, 3)
BOND = replace(PIB, issue_date=datetime.date(2019, 3, 5), maturity_date=datetime.date(2022, 3, 5))
"""Coupons on 5 March (Friday) and 5 September 2021."""
SHORT = replace(
    BILL, issue_date=datetime.date(2020, 12, 15), maturity_date=datetime.date(2021, 3, 9)
)
RULED: Series = replace(
    BOND,
    id="pib-ruled",
    rules=Rules(
        countries=("PK",),
        topics=("accredited",),
        max_balance=70 * MILLION,
        window_days=2,
        window_limit=50 * MILLION,
        approval=True,
    ),
)
START = replace(
    GENESIS,
    # Old version: the naive ledger is a second implementation of these rules.
    rules_version=1,
    first_business_day=FIRST,
    parties=tuple(replace(p, country="AE") if p.id == "dealer-2" else p for p in GENESIS.parties),
    series=(BOND, SHORT, RULED),
    balances=(
        *GENESIS.balances,
        *(
            OpeningBalance(account=f"{holder}/main", asset=asset, amount=60 * MILLION)
            for holder in ("exchange-a", "exchange-b", "dealer-1")
            for asset in ("mtb-364", "pib-ruled")
        ),
        OpeningBalance(account="ali/main", asset="pib-51-3y", amount=30 * MILLION),
        OpeningBalance(account="mof/proceeds", asset="PKR", amount=400 * MILLION),
    ),
)
ASSETS = ("PKR", "pib-51-3y", "mtb-364", "pib-ruled")
AMOUNTS = (1, 500_000, 10_000_000, 10 * MILLION, 20 * MILLION, 30 * MILLION, 60 * MILLION)
HOLDERS = ("exchange-a", "exchange-b", "dealer-1", "dealer-2", "ali", "sara")
BLOCK_US = 1_000
Act = tuple[str, str, tuple[str, ...], dict[str, Any]]
"""A transaction as (sender, type, co-signers, fields)."""


def naive() -> NaiveLedger:
    """Create the reference ledger at the genesis ``START``."""
    return NaiveLedger(**beginning(START))


def beginning(start: Genesis) -> dict[str, Any]:
    """Convert a genesis to the constructor arguments of the reference ledger."""
    with ROLES_CSV.open(encoding="utf-8", newline="") as file:
        rows = [row for row in csv.DictReader(file) if not row["since"]]  # those of version 1
    names = (
        "id", "role", "licence", "custodian", "country", "verified", "goaml", "incorporated",
        "public_key",
    )  # fmt: skip
    balances: dict[tuple[str, str], int] = {}
    for item in start.balances:
        place = (item.account, item.asset)
        balances[place] = balances.get(place, 0) + item.amount
    return {
        "parties": [{name: getattr(p, name) for name in names} for p in start.parties],
        "accounts": [
            {"id": a.id, "owner": a.owner, "custodian": a.custodian} for a in start.accounts
        ],
        "series": [_terms(item) for item in start.series],
        "balances": balances,
        "rows": rows,
        "first_day": FIRST,
        "exceeds": start.policies.forced_transfer_exceeds,
        "stops": start.policies.deadlines_while_paused == "stop",
    }


def _terms(item: Series) -> dict[str, Any]:
    """A series' terms as plain values, with coupon dates every six months back from maturity."""
    coupons: list[datetime.date] = []
    day = item.maturity_date
    while item.instrument in ("pib", "sukuk") and day > item.issue_date:
        coupons.insert(0, day)
        month = day.month - 6
        day = day.replace(year=day.year - (month < 1), month=month if month > 0 else month + 12)
    rules = {
        name: value for name in item.rules.__struct_fields__ if (value := getattr(item.rules, name))
    }
    return {
        "id": item.id,
        "denomination": item.denomination,
        "coupon_e4": item.coupon_e4,
        "coupons": coupons,
        "issue": item.issue_date,
        "maturity": item.maturity_date,
        "instrument": item.instrument,
        "underlying": item.underlying,
        "issuer_account": item.issuer_account,
        "rules": rules,
    }


class TwoLedgers:
    """Drives the real and the reference ledger in lockstep."""

    kinds: tuple[str, ...]
    makers: dict[str, Callable[[Any, Stream], Act]]

    def __init__(
        self, start: Genesis = START, model: NaiveLedger | None = None, desk: Desk | None = None
    ) -> None:
        self.desk = desk or Desk(start)
        self.naive = model or naive()
        self.codes: dict[tuple[str, str], int] = {}
        self.acts = 0

    def block(self, acts: list[Act], after_us: int = BLOCK_US) -> None:
        """Execute a block on both ledgers, and compare receipt codes and balances."""
        before_us = self.desk.time_us
        requests: list[Request] = [
            self.desk.request(sender, body_of(kind, fields), cosigners)
            for sender, kind, cosigners, fields in acts
        ]
        outcome = self.desk.block(*requests, after_us=after_us)
        self.naive.at(outcome.time_us if acts else before_us)
        for act, receipt in zip(acts, outcome.receipts, strict=True):
            expected = self.naive.do(act[0], act[1], act[2], act[3])
            assert receipt.code == expected, (act, receipt, expected)
            assert all(posting.delta for posting in receipt.postings), "no posting is zero"
            name = (act[1], receipt.code)
            self.codes[name] = self.codes.get(name, 0) + 1
        self.acts += len(acts)
        self.naive.end(self.desk.ledger.height)
        self.compare()

    def compare(self) -> None:
        """Assert that both ledgers have equal free, reserved and frozen balances."""
        state = self.desk.ledger._state
        ours = {
            (name[1], name[2]): [held.free, held.reserved, held.frozen]
            for name, held in of_kind(state.values, BALANCE)
        }
        theirs = {place: parts for place, parts in self.naive.s["balances"].items() if any(parts)}
        assert ours == theirs

    def act(self, stream: Stream) -> Act:
        """Draw a random transaction; about half are valid."""
        if self.naive.s["paused"] and not stream.below(3):
            return "mof", "UNPAUSE", ("sbp",), {}  # a pause is short, or little else would happen
        return self.makers[stream.pick(self.kinds)](self, stream)

    # Plausible field values

    def holder(self, stream: Stream) -> str:
        """Draw an account id, usually an existing one."""
        known = [*self.naive.s["accounts"], "nowhere"]
        return stream.pick(known)

    def date(self, stream: Stream) -> datetime.date:
        """Draw a date, usually the next business day."""
        day = self.naive.s["day"]
        right = next_day(day) if day else FIRST
        return right if stream.below(8) else right + datetime.timedelta(days=1)


def _amount(stream: Stream) -> dict[str, Any]:
    return money(stream.pick(AMOUNTS), stream.pick(ASSETS))


def _transfer(both: TwoLedgers, stream: Stream) -> Act:
    who = stream.pick(HOLDERS)
    source = f"{who}/main" if stream.below(10) else both.holder(stream)
    fields = {"source": source, "target": both.holder(stream), "amount": _amount(stream)}
    return who, "TRANSFER", (), fields


def _cash(both: TwoLedgers, stream: Stream) -> Act:
    account = both.holder(stream)
    fields = {"account": account, "amount": _amount(stream) if not stream.below(5) else money(5)}
    if stream.below(2):
        return "sbp", "CASH_MINT", (), fields
    return "sbp", "CASH_BURN", (account.split("/", maxsplit=1)[0],), fields


def _propose(both: TwoLedgers, stream: Stream) -> Act:
    seller, buyer = stream.pick(HOLDERS), stream.pick(HOLDERS)
    asset, amount = stream.pick(ASSETS), stream.pick(AMOUNTS)
    owned = [
        (name, place[1])
        for name in HOLDERS
        for place, parts in both.naive.s["balances"].items()
        if place[0] == f"{name}/main" and place[1] != "PKR" and parts[0]
    ]
    if owned and stream.below(4):
        seller, asset = stream.pick(owned)
        amount = stream.pick((10_000_000, 10 * MILLION, 20 * MILLION))
    fields = {
        "id": f"d{stream.below(60)}",
        "counterparty": buyer,
        "delivery": {
            "source": f"{seller}/main", "target": f"{buyer}/main",
            "amount": money(amount, asset),
        },
        "payment": {
            "source": f"{buyer}/main", "target": f"{seller}/main",
            "amount": money(stream.pick(AMOUNTS)),
        },
        "deadline_us": both.desk.time_us + 1_000 * stream.below(80),
    }  # fmt: skip
    return seller, "DVP_PROPOSE", (), fields


def _advance_trade(both: TwoLedgers, stream: Stream) -> Act:
    kind = stream.pick(("DVP_ACCEPT", "DVP_ACCEPT", "DVP_SETTLE", "DVP_SETTLE", "DVP_CANCEL"))
    dvps = both.naive.s["dvps"]
    wanted = "ACCEPTED" if kind == "DVP_SETTLE" else "PROPOSED"
    live = [id_ for id_, dvp in dvps.items() if dvp["status"] == wanted]
    id_ = stream.pick(live) if live and stream.below(6) else f"d{stream.below(60)}"
    who = dvps[id_]["counterparty"] if id_ in dvps and stream.below(6) else stream.pick(HOLDERS)
    return who, kind, (), {"id": id_}


def _freeze(both: TwoLedgers, stream: Stream) -> Act:
    fields = {
        "account": both.holder(stream),
        "amount": _amount(stream),
        "order": stream.pick(("o1", "o2", "")),
    }
    if not stream.below(3):
        return _hold(both, stream)
    if not stream.below(2):
        fields |= _traded(both, stream)
    orders = both.naive.s["freezes"]
    if orders and stream.below(2):
        account, asset, by, order, amount = stream.pick(orders)
        part = money(stream.pick((amount, amount // 2 or 1, 10_000_000)), asset)
        return by, "UNFREEZE", (), {"account": account, "amount": part, "order": order}
    return stream.pick(("pvara", "sbp", "mof")), "FREEZE", (), fields


def _traded(both: TwoLedgers, stream: Stream) -> dict[str, Any]:
    """Draw an account with an accepted trade, and an amount that reaches into its reservation."""
    trades = [dvp for dvp in both.naive.s["dvps"].values() if dvp["status"] == "ACCEPTED"]
    if not trades:
        return {}
    leg = stream.pick(stream.pick(trades)["legs"])
    account, asset = leg["source"], leg["amount"]["asset"]
    free, reserved, _ = both.naive.held(account, asset)
    amount = free + stream.pick((leg["amount"]["amount"], reserved, reserved + 10_000_000))
    return {"account": account, "amount": money(amount, asset)}


def _hold(both: TwoLedgers, stream: Stream) -> Act:
    """Freeze an entire account or party; usually lift an existing freeze instead."""
    held = both.naive.s["held"]
    if held and stream.below(3):
        (kind, id_), by, order = stream.pick(held)
        who = by if stream.below(6) else stream.pick(("pvara", "sbp"))
        return who, "UNFREEZE", (), {kind: id_, "order": order}
    what = {"party": stream.pick(HOLDERS)} if stream.below(2) else {"account": both.holder(stream)}
    order = stream.pick(("o1", "o1", "o2", ""))
    return stream.pick(("pvara", "sbp", "sbp", "mof")), "FREEZE", (), what | {"order": order}


def _force(both: TwoLedgers, stream: Stream) -> Act:
    fields = {
        "source": both.holder(stream),
        "target": both.holder(stream),
        "amount": _amount(stream),
        "order": stream.pick(("o1", "o9", "")),
    }
    if stream.below(2) and (traded := _traded(both, stream)):
        fields |= {"source": traded["account"], "amount": traded["amount"]}
    return "pvara", "FORCED_TRANSFER", ("sbp",) if stream.below(8) else (), fields


def _licence(both: TwoLedgers, stream: Stream) -> Act:
    # Usually restore the licence; without licences, few transactions would succeed.
    states = ("SUSPENDED", "LICENSED", "LICENSED", "LICENSED", "NOC_GRANTED", "APPLIED")
    state = stream.pick(states) if stream.below(40) else "REVOKED"
    party = stream.pick(("exchange-a", "exchange-b", "exchange-n"))
    return "pvara", "LICENCE_SET", (), {"party": party, "state": state}


def _standing(both: TwoLedgers, stream: Stream) -> Act:
    party = {"party": "exchange-n"}
    return stream.pick(
        (
            ("mof", "REGULATIONS_COMMENCE", ("pvara",), {}),
            ("pvara", "GOAML_ATTEST", (), party),
            ("secp", "SECP_INCORPORATE", (), party),
        )
    )


def _pause(both: TwoLedgers, stream: Stream) -> Act:
    paused = both.naive.s["paused"]
    kind = "UNPAUSE" if paused or not stream.below(6) else "PAUSE"
    if kind == "PAUSE" and stream.below(4):
        return _transfer(both, stream)
    return "mof", kind, (stream.pick(("sbp", "pvara", "mof")),), {}


def _claim(both: TwoLedgers, stream: Stream) -> Act:
    who = stream.pick(("exchange-a", "dealer-1", "pvara", "sbp"))
    subject = stream.pick(HOLDERS)
    topic = stream.pick(("identity", "accredited", "accredited", "approval", "odd"))
    fields: dict[str, Any] = {"subject": subject, "topic": topic}
    if topic == "approval":
        fields["scope"] = "pib-ruled"
    if not stream.below(6):
        known = both.naive.s["claims"]
        if known and stream.below(2):
            claim = stream.pick(known)
            who, fields = claim["issuer"], {k: claim[k] for k in ("subject", "topic", "scope")}
        return who, "CLAIM_REVOKE", (), fields
    if topic == "approval":
        fields["amount"] = stream.pick(AMOUNTS)
        if stream.below(2):
            fields["buyer"] = stream.pick((*HOLDERS, "nobody"))
    if stream.below(2):
        fields["expires"] = FIRST + datetime.timedelta(days=stream.below(12))
    return who, "CLAIM_ADD", (), fields


def _account(both: TwoLedgers, stream: Stream) -> Act:
    keeper = stream.pick(("exchange-a", "exchange-b", "dealer-1"))
    if stream.below(3):
        owner = stream.pick(("ali", "sara", "new-0", "new-1", keeper))
        cosigners = (owner,) if stream.below(2) and owner in both.naive.s["parties"] else ()
        id_ = f"{owner}/{keeper}"
        return keeper, "ACCOUNT_OPEN", cosigners, {"id": id_, "owner": owner}
    name = f"new-{stream.below(2)}"
    fields = {"id": name, "role": stream.pick(("investor", "investor", "dealer"))}
    fields |= {"public_key": key(name), "verified": bool(stream.below(2))}  # type: ignore[dict-item]
    return keeper, "PARTY_REGISTER", (), fields


def _bar(both: TwoLedgers, stream: Stream) -> Act:
    """Bar a party or, usually, readmit a barred one."""
    barred = list(both.naive.s["barred"])
    order = stream.pick(("o1", "o1", "o1", ""))
    if barred and stream.below(4):
        return "pvara", "PARTY_READMIT", (), {"party": stream.pick(barred), "order": order}
    kind = "PARTY_BAR" if stream.below(6) else "PARTY_READMIT"
    return "pvara", kind, (), {"party": stream.pick((*HOLDERS, "mof", "x")), "order": order}


def _recover(both: TwoLedgers, stream: Stream) -> Act:
    """Replace a party's key, or restore the original, which it needs to countersign."""
    keys, first = both.naive.s["keys"], both.naive.first_keys
    changed = [id_ for id_ in keys if keys[id_] != first[id_]]
    party = stream.pick(("ali", "sara", "exchange-b", "sbp", "x"))
    new = key(stream.pick(("one", "two", party, "ali")))
    if changed and stream.below(4):
        party = stream.pick(changed)
        new = first[party]
    fields = {"party": party, "public_key": new}
    if stream.below(2):
        return stream.pick(("exchange-a", "dealer-1")), "KEY_RECOVER", ("pvara",), fields
    return stream.pick(("mof", "pvara")), "KEY_RECOVER", (stream.pick(("mof", "sbp")),), fields


def _day(both: TwoLedgers, stream: Stream) -> Act:
    return "sbp", "DAY_OPEN", (), {"date": both.date(stream)}


def _coupon(both: TwoLedgers, stream: Stream) -> Act:
    # Coupons 1 to 4 lie before the chain's first day or on 5 March 2021.
    coupon = {"series": stream.pick(ASSETS), "number": stream.pick((3, 4, 4, 4, 4, 5))}
    if stream.below(2):
        return "sbp", "COUPON_DECLARE", (), coupon
    limit = stream.pick((None, 1, 2))
    return "sbp", "COUPON_PAY", (), coupon | {"limit": limit}


def _redeem(both: TwoLedgers, stream: Stream) -> Act:
    fields = {"series": stream.pick(("mtb-364", "pib-51-3y", "odd"))}
    return "sbp", "REDEEM", (), fields | {"limit": stream.pick((None, 1))}


def _fix(both: TwoLedgers, stream: Stream) -> Act:
    day = both.naive.s["day"] or FIRST
    date = day + datetime.timedelta(days=stream.pick((0, 0, 1, -1)))
    if stream.below(2):
        return "sbp", "FX_FIX", (), {"date": date, "rate_e4": 1_570_000}
    return "sbp", "PRICE_FIX", (), {"date": date, "metal": "gold", "price_e4": 10**9}


def _random_sender(both: TwoLedgers, stream: Stream) -> Act:
    """Draw any transaction, with a random sender."""
    _, kind, cosigners, fields = both.act(stream)
    return stream.pick([p.id for p in START.parties]), kind, cosigners, fields


MAKERS: dict[str, Callable[[Any, Stream], Act]] = {
    "transfer": _transfer,
    "cash": _cash,
    "propose": _propose,
    "go on": _advance_trade,
    "freeze": _freeze,
    "force": _force,
    "licence": _licence,
    "standing": _standing,
    "pause": _pause,
    "claim": _claim,
    "account": _account,
    "day": _day,
    "coupon": _coupon,
    "redeem": _redeem,
    "fix": _fix,
    "bar": _bar,
    "recover": _recover,
    "stranger": _random_sender,
}
KINDS: tuple[str, ...] = (
    *("transfer",) * 6, *("propose",) * 5, *("go on",) * 8, *("claim",) * 4, *("coupon",) * 4,
    *("freeze",) * 3, *("account",) * 2, *("redeem",) * 2,
    *("force",) * 2, *("day",) * 2, "cash", "licence", "standing", "pause", "fix", "stranger",
    "bar", "recover",
)  # fmt: skip
TwoLedgers.kinds, TwoLedgers.makers = KINDS, MAKERS


def walk(seed: int, count: int) -> TwoLedgers:
    """Run ``count`` random transactions on both ledgers, one per block."""
    both, stream = TwoLedgers(), Stream(seed, "walk")
    for _ in range(count):
        both.block([both.act(stream)], 1 + stream.below(2_000))
    return both
