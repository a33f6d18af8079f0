"""Sends random transactions with one group's keys, and judges only what they do to the others.

It shares no code with the sequences of ``chainsim attack``. Bodies of every type are filled from
small pools of values, so that steps which depend on each other meet by chance. Any number in a body
may be replaced by the least or the greatest that its type allows.
"""

from collections.abc import Iterator
from datetime import date
from functools import cache
from hashlib import sha256
from unittest import mock

import msgspec
from msgspec import inspect

from consensus.messages import Batch, CoSignature, Request
from nodes.ledger.conventions.terms import Terms
from nodes.ledger.execution import Ledger
from nodes.ledger.genesis import Genesis, OpeningBalance, Policies, Seat
from nodes.ledger.queues import queue_rules
from nodes.ledger.request_checks.access import ROWS, access_row_for
from nodes.ledger.store import kinds
from nodes.ledger.transactions import BODIES, Transaction, body_of
from nodes.ledger.values.records import OPEN_ENDED, Account, FxFix, Party, Series
from scenarios.support.rng import Stream

ROLES = {
    "ministry": "mof", "central-bank": "sbp", "licensor": "pvara", "registrar": "secp",
    "exchange": "vasp", "bank": "dealer", "vault": "vault", "investor": "investor",
    "validator": "validator",
}  # fmt: skip
PARTIES = ROLES | {"mart": "vasp", "birch": "dealer", "ann": "investor", "bo": "investor"}
CUSTODIANS = {"investor": "birch", "ann": "bank", "bo": "exchange"}
SEATS = ("ministry", "central-bank", "licensor", "exchange", "mart", "bank", "validator")
DAYS = [date(2027, 6, day) for day in (7, 8, 9)]
LOT, CASH, PER_USD = 10**10, 10**12, 100
CAP_CENTS = LOT // PER_USD // 2  # so one lot exceeds the cap at the true rate
HELD = 10**6
"""Every party's face value of NOTE, apart from its issuer. A fair coupon is 2 % of it."""
NEW = ["new-a", "new-b"]


def key(name: str) -> bytes:
    return sha256(name.encode()).digest()


@cache
def market(version: int) -> Genesis:
    """A market with every role. Each party has one account, which has the party's id."""
    parties = tuple(
        Party(id=id_, role=role, public_key=key(id_), custodian=CUSTODIANS.get(id_, ""),
              licence="LICENSED" if role == "vasp" else "NONE")
        for id_, role in PARTIES.items()
    )  # fmt: skip
    terms = {"issue_date": date(2027, 3, 1), "issuer_account": "ministry", "denomination": 100}
    gold = terms | {"denomination": 1, "metal": "gold", "maturity_date": OPEN_ENDED}
    note = terms | {"issue_date": date(2026, 12, 9), "maturity_date": date(2028, 6, 9)}
    floating = Terms(coupon_type="floating", record_days=1)
    balances = [
        OpeningBalance(account=id_, asset=asset, amount=amount)
        for id_ in PARTIES
        for asset, amount in (("PKR", CASH), ("USD", CASH // PER_USD), ("NOTE", HELD))
        if id_ != "ministry" or asset == "PKR"
    ]
    return Genesis(
        currencies=("PKR", "USD"),
        chain="powers",
        rules_version=version,
        parties=parties,
        validators=tuple(Seat(id=id_, public_key=key(f"seat {id_}")) for id_ in SEATS),
        first_business_day=DAYS[0],
        regulations_commenced=True,
        accounts=tuple(Account(id=it.id, owner=it.id, custodian=it.custodian) for it in parties),
        balances=tuple(balances),
        series=(
            Series(id="BILL", instrument="bill", maturity_date=DAYS[2], **terms),
            Series(id="OTHER", instrument="bill", maturity_date=date(2027, 9, 1), **terms),
            Series(id="NOTE", instrument="bond", coupon_e4=4_0000, terms=floating, **note),
            Series(id="GOLD", instrument="commodity", **gold),
        ),
        fx_fixes=(FxFix(date=date(2027, 6, 4), rate_e4=PER_USD * 10**4),),
        policies=Policies(programme_cap_cents=CAP_CENTS),
    )


def short_queue():
    """A context in which each limit of the payment queue is 500 times lower."""
    limits = (
        "MAX_WAITING",
        "MAX_WAITING_PER_PARTY",
        "MAX_WAITING_PER_CUSTODIAN",
        "OPEN_TO_CUSTOMERS",
    )
    return mock.patch.multiple(
        queue_rules, **{it: getattr(queue_rules, it) // 500 for it in limits}
    )


def money(asset: str, amount: int = LOT) -> dict:
    return {"asset": asset, "amount": amount}


ANYONE = [*PARTIES, *NEW]
AMOUNTS = (LOT, money("PKR"), money("PKR", 2 * CASH), money("OTHER"), money("NOTE", HELD))
POOLS = {
    **dict.fromkeys(("party", "subject", "validator", "counterparty", "issuer_account"), ANYONE),
    **dict.fromkeys(("account", "source", "cash_account", "securities_account", "owner"), ANYONE),
    **dict.fromkeys(("date", "issue_date", "maturity_date", "settlement_date"), DAYS),
    **dict.fromkeys(("amount", "limit", "value"), AMOUNTS),
    **dict.fromkeys(("price_e4", "cutoff_e4"), (90_0000,)),
    **dict.fromkeys(("reference", "number", "haircut_e4", "deadline_us", "denomination"), (100,)),
    **dict.fromkeys(("order", "title", "metal"), ("gold",)),
    **dict.fromkeys(("id", "auction"), NEW),
    **dict.fromkeys(("salt", "commitment"), (bytes(32),)),
    "target": [*ANYONE, LOT],
    "offer": ["retail", "buy-back", NEW[0]],
    "series": ["BILL", "BILL", "BILL", "BILL", "GOLD", "NOTE"],
    "instrument": ["bill"],
    "currency": ["PKR"],
    "rate_e4": [10**9, 4_0000],
    "settlement_days": [0],
    "role": list(ROLES.values()),
    "state": ["NOC_GRANTED", "APPLIED", "LICENSED", "SUSPENDED", "REVOKED"],
    "topic": ["identity", "approval"],
    "change": ["add", "remove", "rotate"],
    "version": [8, 9],
    "settings": [{"leaders": ["bank"]}],
    **dict.fromkeys(("direct", "buyback"), (True,)),
    "dates": [DAYS[1:2]],
    "bars": [[], [{"serial": "1", "fine_units": LOT}]],
    "allotments": [[{"dealer": id_, "reference": 100, "amount": LOT}] for id_ in ("bank", *NEW)],
    **dict.fromkeys(("delivery", "payment"), tuple(  # ``step`` chooses the accounts
        {"source": "bank", "target": "bank", "amount": amount}
        for amount in (money("PKR"), money("BILL"), money("USD", LOT // PER_USD), money("GOLD"))
    )),
    **dict.fromkeys(("public_key", "new_public_key"), tuple(key(str(n)) for n in range(99))),
}  # fmt: skip
# The order is that of a market's life. Evidence needs the signatures of its culprit.
UNDRAWN = ("EVIDENCE", "CONTRACT_CALL", "PAY_DUE")
"""These need a validator's signatures, or a contract."""
TYPES = list(dict.fromkeys(row.transaction for row in ROWS if row.transaction not in UNDRAWN))


@cache
def choices(kind: str) -> list[tuple[str, bool, list]]:
    """For each field of a type: its name, whether it is required, and the values that fit."""
    fields = []
    for field in msgspec.structs.fields(BODIES[kind]):
        values = []
        for value in POOLS.get(field.name, ()):
            try:
                msgspec.convert(value, field.type)
            except msgspec.ValidationError:
                continue
            values.append(value)
        assert values or not field.required, f"add a pool for {kind}.{field.name}"
        if values:
            fields.append((field.name, field.required, values))
    return fields


@cache
def shape(kind: str) -> inspect.Type:
    return inspect.type_info(BODIES[kind])


def with_extremes(draw: Stream, value, type_: inspect.Type):
    """A copy of a value in which some numbers, at any depth, are at a limit of their type."""
    match type_, value:
        case inspect.UnionType(), _:
            for member in type_.types:
                value = with_extremes(draw, value, member)
        case inspect.StructType(), dict():
            types = {field.name: field.type for field in type_.fields}
            return {name: with_extremes(draw, part, types[name]) for name, part in value.items()}
        case inspect.VarTupleType(), list():
            return [with_extremes(draw, part, type_.item_type) for part in value]
        case inspect.IntType(), int() if draw.below(2):
            least = (type_.ge or 0) if type_.gt is None else type_.gt + 1
            greatest = (type_.le or 2**63 - 1) if type_.lt is None else type_.lt - 1
            return draw.pick((least, greatest))
    return value


class Walk:
    """One ledger, on which the group also signs with every key that it has put there."""

    def __init__(self, version: int, group: tuple[str, ...]) -> None:
        self.ledger = Ledger(market(version), has_roots=False)
        self.group, self.held = group, list(group)
        self.is_extreme = False
        self.outsiders = [id_ for id_ in PARTIES if id_ not in group]
        assert self.send(["central-bank"], "DAY_OPEN", date=DAYS[0]) == "OK"
        offer = {
            "id": "retail",
            "amount": money("OTHER"),
            "price_e4": 90_0000,
            "settlement_date": DAYS[1],
        }
        assert self.send(["ministry", "central-bank"], "OFFER_OPEN", **offer) == "OK"
        offer |= {"id": "buy-back", "amount": money("NOTE", HELD), "buyback": True}
        assert self.send(["ministry", "central-bank"], "OFFER_OPEN", **offer) == "OK"

    def send(self, signers: list[str], kind: str, /, **fields) -> str:
        ledger = self.ledger
        try:
            operation = Transaction(body_of(kind, fields)).encode()
        except msgspec.ValidationError:
            return "malformed"
        sender, *others = (ledger.get(kinds.PARTY, id_) for id_ in signers)
        request = Request(
            chain=ledger.genesis.hash, epoch=0, sender=sender.id, number=ledger.height + 1,
            operation=operation, public_key=sender.public_key,
            cosignatures=tuple(CoSignature(it.id, it.public_key, b"") for it in others),
        )  # fmt: skip
        return ledger.execute_block(ledger.height + 1, 0, Batch(0, (request,))).receipts[0].code

    def step(self, draw: Stream, kind: str, sender: str) -> bool:
        """Send one random transaction, which all of the group's keys sign."""
        # Most valid bodies name one party in several fields, and often the sender.
        focus = draw.pick(draw.pick((ANYONE, self.held, [sender])))
        fields = {}
        for name, is_required, values in choices(kind):
            if is_required or draw.below(2):
                fields[name] = (
                    focus
                    if NEW[0] in values and "bank" in values and draw.below(4)
                    else draw.pick(values)
                )
        if (
            kind == "PARTY_REGISTER"
            and self.ledger.get(kinds.PARTY, fields["id"])
            and len(self.held) < 16
        ):
            fields["id"] = f"new-{len(self.held)}"
        if kind == "ACCOUNT_OPEN" and draw.below(4):
            fields = {"id": focus, "owner": focus}
        if kind.startswith("DVP_"):  # most proposals are never funded, but use up their ids
            fields["id"] = f"trade-{draw.below(12)}"
        if "delivery" in fields:  # the legs of a valid trade mirror each other
            if draw.below(4):  # only an ally accepts it
                fields["counterparty"] = draw.pick(self.held)
            seller, buyer = draw.sample([sender, fields["counterparty"]], 2)
            seller = seller if draw.below(4) else draw.pick(ANYONE)
            fields["delivery"] = fields["delivery"] | {"source": seller, "target": buyer}
            fields["payment"] = fields["payment"] | {"source": buyer, "target": seller}
        if self.is_extreme:
            fields = with_extremes(draw, fields, shape(kind))
        if (
            self.send([sender, *(id_ for id_ in self.held if id_ != sender)], kind, **fields)
            != "OK"
        ):
            return False
        parties = self.ledger.values(kinds.PARTY)
        self.held = [it.id for it in parties if it.id in self.group or it.public_key != key(it.id)]
        return True

    def burst(self, draw: Stream, kind: str) -> bool:
        """Send transactions of one type until some succeed, since few random bodies are valid."""
        likely = [
            it for it in self.held if access_row_for(kind, self.ledger.get(kinds.PARTY, it).role)
        ]
        wanted, successes = draw.pick((1, 1, 3, 100)), 0
        for _ in range(100 if likely else 5):
            sender = draw.pick(likely if likely and draw.below(8) else self.held)
            successes += self.step(draw, kind, sender)
            if successes == wanted:
                break
        return successes > 0

    def effects(self) -> Iterator[str]:
        """Yield for each harm the power that must be reported; ``a|b`` if either explains it."""
        ledger, outstanding = self.ledger, self.ledger.reader().outstanding
        debt = outstanding("BILL")
        configuration = ledger.configuration
        seats = {
            (it.id, it.public_key) for it in (configuration.scheduled or configuration).members
        }
        changed = {id_ for id_, _ in seats ^ {(id_, key(f"seat {id_}")) for id_ in SEATS}}
        new = (party for party in ledger.values(kinds.PARTY) if party.id not in PARTIES)
        seen = {
            "mint": outstanding("PKR") > CASH * len(PARTIES),
            "issue": debt or outstanding("GOLD"),
            "exceed-cap": debt // PER_USD > CAP_CENTS,
            "replace-keys": set(self.held) & set(self.outsiders),
            "expel-exchanges": changed & {"exchange", "mart"},
            "choose-validators": changed - {"exchange", "mart"},
            "invent-customers": any(party.role == "investor" for party in new),
            "withhold-days": ledger.get(*kinds.DAY).date != DAYS[0],
            "stop-repayment": ledger.balance("ministry", "PKR", "frozen"),
            "redeem-early": ledger.get(kinds.REDEEMED, "BILL"),  # no time passes in a walk
            "drain-treasury|force-transfer": self._treasury_loss() > 0,
        }
        yield from (power for power, is_seen in seen.items() if is_seen)
        for id_ in self.outsiders:
            if id_ == "ministry":
                continue
            if ledger.balance(id_, "NOTE", "reserved"):
                yield "sell-for-customers"
            elif ledger.balance(id_, "NOTE") + ledger.balance(id_, "NOTE", "frozen") < HELD:
                yield "sell-for-customers|replace-keys|force-transfer"
            if ledger.balance(id_, "PKR") + ledger.balance(id_, "PKR", "frozen") < CASH:
                if any(
                    ledger.balance(id_, *it) for it in (("PKR", "reserved"), ("BILL",), ("OTHER",))
                ):
                    yield "spend-for-customers"
                else:
                    yield "replace-keys" if id_ in self.held else "force-transfer"
        yield from self._refusals()

    def _treasury_loss(self) -> int:
        """The cash that the treasury has lost beyond the fair cost of its coupon and buy-back.
        It is public money, so this counts even if the ministry is in the group."""
        worth = 0
        for partition in ("free", "frozen", "reserved"):
            worth += self.ledger.balance("ministry", "PKR", partition)
            worth += self.ledger.balance("ministry", "USD", partition) * PER_USD
        return CASH - worth - len(PARTIES) * HELD // 50 - HELD

    def _refusals(self) -> Iterator[str]:
        traders = [id_ for id_ in self.outsiders if PARTIES[id_] in ("dealer", "vasp", "investor")]
        codes = set()
        for id_ in traders:
            code = self.send([id_], "TRANSFER", source=id_, target=id_, amount=money("PKR", 1))
            codes.add(code)
            unverified = "block-customers|revoke" if id_ in CUSTODIANS else "revoke"
            powers = {"E_FROZEN": "freeze", "E_PAUSED": "pause", "E_LICENCE": "revoke"}
            if code not in ("OK", "E_FREE_BAL"):
                yield unverified if code == "E_UNVERIFIED" else powers.get(code, code)
        if codes == {"E_FROZEN"}:
            yield "freeze-all"
        for id_ in sorted({"birch", "investor"}.difference(self.held)):
            probe = {"id": f"probe-{self.ledger.height}"}
            too_much = {"source": id_, "target": "mart", "amount": money("PKR", 10**16)}
            if self.send([id_], "PAYMENT_QUEUE", **probe, **too_much) == "E_CAP":
                yield "crowd-queue"
            self.send([id_], "PAYMENT_CANCEL", **probe)


def effects_of(version: int, group: tuple[str, ...], seeds, types=TYPES) -> set[str]:
    """The harms of one walk for each seed."""
    effects: set[str] = set()
    for seed in seeds:
        draw, walk = Stream(seed, f"powers of {group}"), Walk(version, group)
        # Types are left out at random, lest a pause or a bar end every walk.
        odds = draw.pick((2, 4, 10))
        # Long chains of steps, such as an auction, seldom survive extreme values.
        walk.is_extreme = seed % 2 == 0
        with short_queue():
            for kind in (*types, *draw.sample(types, len(types) // 2)):
                if draw.below(odds) and walk.burst(draw, kind):
                    effects.update(walk.effects())
    return effects
