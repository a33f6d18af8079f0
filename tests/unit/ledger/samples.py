"""A valid sample transaction of each type, with the setup that it needs.

Each sample prepares a ledger and returns (sender, body, co-signers). The access tests then vary one
thing at a time: sender, co-signers, licence or pause.
"""

from collections.abc import Callable
from datetime import date
from typing import Any

from msgspec.structs import replace

from consensus.encoding import encode
from consensus.messages import Commit, signed
from consensus.misbehaviour import Misbehaviour
from nodes.ledger.issuance.sealed_bids import commitment_to
from nodes.ledger.transactions import AnyBody, body_of
from tests.unit.ledger.support import (
    AUCTION_DAY,
    BILL,
    COUPON_DAY,
    MILLION,
    PIB,
    SETTLEMENT_DAY,
    Desk,
    key,
    money,
    voter,
)

type Sample = tuple[str, AnyBody, tuple[str, ...]]
DEADLINE_US = 10**12


def _body(type_name: str, **fields: Any) -> AnyBody:
    return body_of(type_name, fields)


def register_vasp(desk: Desk) -> Sample:
    body = _body("PARTY_REGISTER", id="exchange-z", role="vasp", public_key=key("exchange-z"))
    return "pvara", body, ()


def register_investor(desk: Desk) -> Sample:
    body = _body("PARTY_REGISTER", id="omar", role="investor", public_key=key("omar"))
    return "exchange-a", body, ()


def rotate_key(desk: Desk) -> Sample:
    return "vault", _body("KEY_ROTATE", new_public_key=key("vault, again")), ("vault",)


def commence(desk: Desk) -> Sample:
    return "mof", _body("REGULATIONS_COMMENCE"), ("pvara",)


def grant_noc(desk: Desk) -> Sample:
    return "pvara", _body("LICENCE_SET", party="exchange-n", state="NOC_GRANTED"), ()


def attest_goaml(desk: Desk) -> Sample:
    desk.ok("pvara", "LICENCE_SET", party="exchange-n", state="NOC_GRANTED")
    return "pvara", _body("GOAML_ATTEST", party="exchange-n"), ()


def incorporate(desk: Desk) -> Sample:
    desk.ok("pvara", "LICENCE_SET", party="exchange-n", state="NOC_GRANTED")
    return "secp", _body("SECP_INCORPORATE", party="exchange-n"), ()


def open_account(desk: Desk) -> Sample:
    return "exchange-a", _body("ACCOUNT_OPEN", id="ali/second", owner="ali"), ()


def define_series(desk: Desk) -> Sample:
    body = _body(
        "SERIES_DEFINE",
        id="pib-5y",
        instrument="pib",
        issue_date=date(2021, 2, 4),
        maturity_date=date(2026, 2, 4),
        denomination=10_000_000,
        issuer_account="mof/proceeds",
        coupon_e4=75_000,
    )
    return "mof", body, ("sbp",)


def fix_fx(desk: Desk) -> Sample:
    desk.open_day()
    return "sbp", _body("FX_FIX", date=AUCTION_DAY, rate_e4=1_570_000), ()


def open_auction(desk: Desk) -> Sample:
    desk.open_day()
    return "sbp", _body("AUCTION_OPEN", id="a", series="pib-51-3y", target=1_000 * MILLION), ()


def bid(desk: Desk) -> Sample:
    desk.send(*open_auction(desk)[:2])
    return "dealer-1", bid_body("dealer-1", 1, 100 * MILLION, 950_000), ()


def bid_body(
    dealer: str, reference: int, amount: int, price_e4: int | None, **more: Any
) -> AnyBody:
    fields = {
        "auction": "a",
        "reference": reference,
        "amount": amount,
        "price_e4": price_e4,
        "cash_account": f"{dealer}/main",
        "securities_account": f"{dealer}/main",
    }
    return body_of("BID", fields | more)


def close_auction(desk: Desk) -> Sample:
    desk.send(*bid(desk)[:2])
    return "sbp", _body("AUCTION_CLOSE", auction="a", cutoff_e4=950_000, amount=100 * MILLION), ()


def allot_auction(desk: Desk) -> Sample:
    desk.send(*close_auction(desk)[:2])
    allotments = [{"dealer": "dealer-1", "reference": 1, "amount": 100 * MILLION}]
    return "sbp", _body("AUCTION_ALLOT", auction="a", allotments=allotments), ()


def settle_auction(desk: Desk) -> Sample:
    desk.send(*allot_auction(desk)[:2])
    desk.open_day(SETTLEMENT_DAY)
    desk.ok("sbp", "FX_FIX", date=SETTLEMENT_DAY, rate_e4=1_570_000)
    return "sbp", _body("AUCTION_SETTLE", auction="a"), ()


def open_offer(desk: Desk, *, buyback: bool = False) -> Sample:
    desk.open_day()
    terms = {"amount": money(MILLION, "pib-51-3y"), "settlement_date": SETTLEMENT_DAY}
    return "mof", _body("OFFER_OPEN", id="o", price_e4=990_000, buyback=buyback, **terms), ("sbp",)


def _order(type_name: str, account: str) -> AnyBody:
    accounts = {"cash_account": account, "securities_account": account}
    return _body(type_name, offer="o", amount=money(MILLION, "pib-51-3y"), **accounts)


def subscribe(desk: Desk) -> Sample:
    desk.send("mof", open_offer(desk)[1], "sbp")
    return "ali", _order("SUBSCRIBE", "ali/main"), ()


def tender(desk: Desk) -> Sample:
    desk.send("mof", open_offer(desk, buyback=True)[1], "sbp")
    return "exchange-a", _order("TENDER", "exchange-a/main"), ()


def close_offer(desk: Desk) -> Sample:
    desk.send(*subscribe(desk)[:2])
    return "sbp", _body("OFFER_CLOSE", offer="o"), ()


def settle_offer(desk: Desk) -> Sample:
    desk.send(*close_offer(desk)[:2])
    desk.open_day(SETTLEMENT_DAY)
    desk.ok("sbp", "FX_FIX", date=SETTLEMENT_DAY, rate_e4=1_570_000)
    return "sbp", _body("OFFER_SETTLE", offer="o"), ()


def authorise_minter(desk: Desk) -> Sample:
    return "sbp", _body("MINTER_AUTHORISE", party="exchange-a", limit=money(10**15)), ()


def revoke_minter(desk: Desk) -> Sample:
    desk.send(*authorise_minter(desk)[:2])
    return "sbp", _body("MINTER_REVOKE", party="exchange-a", currency="PKR"), ()


def mint_cash(desk: Desk) -> Sample:
    return "sbp", _body("CASH_MINT", account="exchange-n/main", amount=money(5)), ()


def burn_cash(desk: Desk) -> Sample:
    return "sbp", _body("CASH_BURN", account="dealer-1/main", amount=money(5)), ("dealer-1",)


def transfer(desk: Desk) -> Sample:
    body = _body("TRANSFER", source="exchange-a/main", target="exchange-b/main", amount=money(7))
    return "exchange-a", body, ()


def transfer_of_investor(desk: Desk) -> Sample:
    body = _body("TRANSFER", source="ali/main", target="exchange-b/main", amount=money(7))
    return "ali", body, ()


def dvp_body(**changes: Any) -> AnyBody:
    fields: dict[str, Any] = {
        "id": "d",
        "counterparty": "exchange-b",
        "delivery": {
            "source": "exchange-a/main",
            "target": "exchange-b/main",
            "amount": money(10 * MILLION, "pib-51-3y"),
        },
        "payment": {
            "source": "exchange-b/main",
            "target": "exchange-a/main",
            "amount": money(9 * MILLION),
        },
        "deadline_us": DEADLINE_US,
    }
    return body_of("DVP_PROPOSE", fields | changes)


def propose(desk: Desk) -> Sample:
    return "exchange-a", dvp_body(), ()


def accept(desk: Desk) -> Sample:
    desk.send(*propose(desk)[:2])
    return "exchange-b", _body("DVP_ACCEPT", id="d"), ()


def settle(desk: Desk) -> Sample:
    desk.send(*accept(desk)[:2])
    return "exchange-a", _body("DVP_SETTLE", id="d"), ()


def cancel(desk: Desk) -> Sample:
    desk.send(*accept(desk)[:2])
    return "exchange-a", _body("DVP_CANCEL", id="d"), ()


def match(desk: Desk) -> Sample:
    desk.send(*propose(desk)[:2])
    return "exchange-b", _body("DVP_MATCH", id="d"), ()


def queue_payment(desk: Desk) -> Sample:
    fields = {"source": "ali/main", "target": "sara/main", "amount": money(2_000 * MILLION)}
    return "ali", _body("PAYMENT_QUEUE", id="p", **fields), ()


def cancel_payment(desk: Desk) -> Sample:
    desk.send(*queue_payment(desk)[:2])
    return "ali", _body("PAYMENT_CANCEL", id="p"), ()


def freeze(desk: Desk) -> Sample:
    return "pvara", _body("FREEZE", account="ali/main", amount=money(9), order="order 1"), ()


def unfreeze(desk: Desk) -> Sample:
    desk.send(*freeze(desk)[:2])
    return "pvara", _body("UNFREEZE", account="ali/main", amount=money(4), order="order 1"), ()


def pause(desk: Desk) -> Sample:
    return "mof", _body("PAUSE"), ("pvara",)


def unpause(desk: Desk) -> Sample:
    desk.ok("mof", "PAUSE", "pvara")
    return "sbp", _body("UNPAUSE"), ("mof",)


def open_day(desk: Desk) -> Sample:
    return "sbp", _body("DAY_OPEN", date=AUCTION_DAY), ()


def first_day_of(desk: Desk, day: date) -> None:
    """Jump to business date ``day`` without opening the days in between."""
    desk.ok("sbp", "DAY_OPEN", date=AUCTION_DAY)
    desk.skip_to(day)


def declare_coupon(desk: Desk) -> Sample:
    first_day_of(desk, COUPON_DAY)
    return "sbp", _body("COUPON_DECLARE", series="pib-51-3y", number=2), ()


def pay_coupon(desk: Desk) -> Sample:
    desk.send(*declare_coupon(desk)[:2])
    desk.ok("sbp", "CASH_MINT", account="mof/proceeds", amount=money(7 * MILLION))
    return "sbp", _body("COUPON_PAY", series="pib-51-3y", number=2), ()


def redeem(desk: Desk) -> Sample:
    first_day_of(desk, BILL.maturity_date)
    return "sbp", _body("REDEEM", series="mtb-364"), ()


def cancel_securities(desk: Desk) -> Sample:
    """Sample SECURITIES_CANCEL of bonds that an exchange returned to the ministry."""
    amount = money(10 * MILLION, "pib-51-3y")
    desk.ok(
        "exchange-a", "TRANSFER", source="exchange-a/main", target="mof/proceeds", amount=amount
    )
    return "mof", _body("SECURITIES_CANCEL", account="mof/proceeds", amount=amount), ("sbp",)


def claim(desk: Desk) -> Sample:
    return "exchange-a", _body("CLAIM_ADD", subject="ali", topic="accredited"), ()


def claim_of_pvara(desk: Desk) -> Sample:
    return "pvara", _body("CLAIM_ADD", subject="exchange-a", topic="identity"), ()


def revoke_claim(desk: Desk) -> Sample:
    desk.send(*claim(desk)[:2])
    return "exchange-a", _body("CLAIM_REVOKE", subject="ali", topic="accredited"), ()


def forced_transfer(desk: Desk) -> Sample:
    where = {"source": "ali/main", "target": "sbp/main", "order": "order 7"}
    return "pvara", _body("FORCED_TRANSFER", **where, amount=money(7)), ("sbp",)


def remove_validator(desk: Desk) -> Sample:
    body = _body("VALIDATOR_UPDATE", change="remove", validator="node-2")
    return "node-1", body, ("node-3", "node-4", "node-5")


def change_settings(desk: Desk) -> Sample:
    body = _body("SETTINGS_UPDATE", settings={"leaders": [], "block_max_txs": 7})
    return "node-1", body, ("node-3", "node-4", "node-5")


def upgrade_rules(desk: Desk) -> Sample:
    return "node-1", _body("RULES_UPGRADE", version=2), ("node-3", "node-4", "node-5")


def add_holidays(desk: Desk) -> Sample:
    return "sbp", _body("HOLIDAYS_ADD", dates=[date(2022, 3, 23)]), ()


def set_collateral(desk: Desk) -> Sample:
    return "sbp", _body("COLLATERAL_SET", series="pib-51-3y", haircut_e4=100_000), ()


def draw_credit(desk: Desk) -> Sample:
    desk.send(*set_collateral(desk)[:2])
    accounts = {"cash_account": "dealer-1/main", "securities_account": "dealer-1/main"}
    return "dealer-1", _body("CREDIT_DRAW", series="pib-51-3y", **accounts), ()


def repay_credit(desk: Desk) -> Sample:
    desk.send(*draw_credit(desk)[:2])
    return "dealer-1", _body("CREDIT_REPAY", cash_account="dealer-1/main", currency="PKR"), ()


def noop(desk: Desk) -> Sample:
    return "sbp", _body("NOOP"), ()


def register_asset(desk: Desk) -> Sample:
    value = money(500 * MILLION)
    return "mof", _body("ASSET_REGISTER", id="m-2", title="deed 9", value=value), ("sbp",)


SALT = bytes(16)


def open_sealed(desk: Desk, **terms: Any) -> Any:
    """An auction of a sealed bond whose window closes at 20 ms; returns the sealed bid."""
    define, cosigners = define_series(desk)[1:]
    desk.send("mof", replace(define, sealed=True, **terms), *cosigners)
    desk.open_day()
    opening = {"id": "a", "series": "pib-5y", "target": 1_000 * MILLION, "closes_at_us": 20_000}
    desk.ok("sbp", "AUCTION_OPEN", **opening)
    return sealed_bid("dealer-1", 1, 100 * MILLION, 950_000)


def sealed_bid(dealer: str, reference: int, amount: int, price_e4: int | None) -> Any:
    bid = bid_body(dealer, reference, amount, price_e4)
    fields = {name: getattr(bid, name) for name in bid.__struct_fields__}
    return _body("BID_REVEAL", **fields, salt=SALT)


def commit_bid(desk: Desk) -> Sample:
    reveal = open_sealed(desk)
    hashed = commitment_to("dealer-1", reveal)
    return "dealer-1", _body("BID_COMMIT", auction="a", reference=1, commitment=hashed), ()


def reveal_bid(desk: Desk) -> Sample:
    desk.send(*commit_bid(desk)[:2])
    desk.block(desk.request("vault", _body("PAUSE")), after_us=20_000)
    return "dealer-1", sealed_bid("dealer-1", 1, 100 * MILLION, 950_000), ()


def fix_price(desk: Desk) -> Sample:
    desk.open_day()
    define_gold(desk)
    return "sbp", _body("PRICE_FIX", date=AUCTION_DAY, metal="gold", price_e4=GOLD_E4), ()


def fix_yield(desk: Desk) -> Sample:
    desk.open_day()
    return "sbp", _body("PRICE_FIX", date=AUCTION_DAY, series=BILL.id, yield_e4=70_000), ()


def fix_rate(desk: Desk) -> Sample:
    desk.open_day()
    fields = {"id": "frn", "instrument": "bond", "denomination": 100, "coupon_e4": 70_000}
    fields |= {"issue_date": AUCTION_DAY, "maturity_date": date(2024, 3, 3)}
    fields |= {"issuer_account": "mof/proceeds", "terms": {"coupon_type": "floating"}}
    desk.ok("mof", "SERIES_DEFINE", "sbp", **fields)
    return "sbp", _body("RATE_FIX", series="frn", number=1, rate_e4=72_500), ()


def set_tax_rate(desk: Desk) -> Sample:
    fields = {"id": "taxed", "instrument": "bond", "denomination": 100, "coupon_e4": 70_000}
    fields |= {"issue_date": AUCTION_DAY, "maturity_date": date(2024, 3, 3)}
    fields |= {"issuer_account": "mof/proceeds", "terms": {"tax": {"account": "mof/proceeds"}}}
    desk.ok("mof", "SERIES_DEFINE", "sbp", **fields)
    return "mof", _body("TAX_RATE_SET", series="taxed", party="ali", rate_e4=0), ("sbp",)


def restrict_series(desk: Desk) -> Sample:
    limits = {"max_abroad_e4": 300_000, "max_share_e4": None, "max_investors": 5, "hold_days": 7}
    return "mof", _body("SERIES_RESTRICT", series="pib-51-3y", **limits), ("sbp",)


GOLD_E4 = 272_000 * 10_000
"""PKR per fine ounce."""


def define_gold(desk: Desk, **terms: Any) -> None:
    fields = {"id": "gold", "instrument": "commodity", "metal": "gold", "denomination": 1}
    fields |= {"issue_date": AUCTION_DAY, "issuer_account": "mof/proceeds"}
    desk.ok("mof", "SERIES_DEFINE", "sbp", **(fields | terms))


def attest_vault(desk: Desk) -> Sample:
    """Sample VAULT_ATTEST of three 400-ounce bars, one of them encumbered."""
    desk.open_day()
    define_gold(desk)
    bars = [
        {"serial": "b-1", "fine_units": 400_000},
        {"serial": "b-2", "fine_units": 400_000},
        {"serial": "b-3", "fine_units": 400_000, "encumbered": True},
    ]
    return "vault", _body("VAULT_ATTEST", series="gold", bars=bars), ()


def report_stock(desk: Desk) -> Sample:
    """Sample VAULT_REPORT of 200 ounces, after a mint of more."""
    sender, body, cosigners = mint_commodity(desk)
    desk.send(sender, body, *cosigners)
    return "vault", _body("VAULT_REPORT", series="gold", amount=200_000, redeemed=0), ()


def halt_series(desk: Desk) -> Sample:
    desk.send(*attest_vault(desk)[:2])
    return "sbp", _body("SERIES_HALT", series="gold"), ("pvara",)


def resume_series(desk: Desk) -> Sample:
    sender, body, cosigners = halt_series(desk)
    desk.send(sender, body, *cosigners)
    return "sbp", _body("SERIES_RESUME", series="gold"), ("pvara",)


def mint_commodity(desk: Desk) -> Sample:
    desk.send(*attest_vault(desk)[:2])
    desk.ok("sbp", "PRICE_FIX", date=AUCTION_DAY, metal="gold", price_e4=GOLD_E4)
    body = _body("COMMODITY_MINT", series="gold", account="exchange-a/main", amount=500_000)
    return "mof", body, ("sbp",)


def redeem_commodity(desk: Desk) -> Sample:
    desk.send(*mint_commodity(desk)[:2], "sbp")
    body = _body("COMMODITY_REDEEM", series="gold", account="exchange-a/main", amount=100_000)
    return "exchange-a", body, ("vault",)


def two_commits(desk: Desk, number: int = 2, second: bytes = b"b" * 32) -> Misbehaviour:
    """Evidence of a validator signing COMMITs for two batches in one slot."""
    name, signer = f"node-{number}", voter(number)
    commits = [
        signed(Commit(desk.ledger.genesis.hash, 0, name, 0, 7, digest), signer)
        for digest in (b"a" * 32, second)
    ]
    return Misbehaviour("conflicting-commit", name, commits[0], commits[1])


def give_evidence(desk: Desk) -> Sample:
    return "vault", _body("EVIDENCE", misbehaviour=encode(two_commits(desk))), ()


def recover_key(desk: Desk) -> Sample:
    return "exchange-a", _body("KEY_RECOVER", party="ali", public_key=key("ali, again")), ("pvara",)


def recover_key_of_anybody(desk: Desk) -> Sample:
    return "sbp", _body("KEY_RECOVER", party="vault", public_key=key("vault, again")), ("mof",)


def bar(desk: Desk) -> Sample:
    return "pvara", _body("PARTY_BAR", party="ali", order="decision 3"), ()


def readmit(desk: Desk) -> Sample:
    desk.send(*bar(desk)[:2])
    return "pvara", _body("PARTY_READMIT", party="ali", order="decision 4"), ()


def pay_due(desk: Desk) -> Sample:
    """Nothing is due, because only a contract declares payments."""
    desk.open_day()
    return "sbp", _body("PAY_DUE", series=PIB.id), ()


def call_contract(desk: Desk) -> Sample:
    """Unlike the other samples, it succeeds only if the genesis has this contract."""
    return "sbp", _body("CONTRACT_CALL", contract="till", method="open"), ()


SAMPLES: dict[str, tuple[Callable[[Desk], Sample], ...]] = {
    "PARTY_REGISTER": (register_vasp, register_investor),
    "KEY_ROTATE": (rotate_key,),
    "REGULATIONS_COMMENCE": (commence,),
    "LICENCE_SET": (grant_noc,),
    "GOAML_ATTEST": (attest_goaml,),
    "SECP_INCORPORATE": (incorporate,),
    "ACCOUNT_OPEN": (open_account,),
    "SERIES_DEFINE": (define_series,),
    "FX_FIX": (fix_fx,),
    "AUCTION_OPEN": (open_auction,),
    "BID": (bid,),
    "AUCTION_CLOSE": (close_auction,),
    "AUCTION_ALLOT": (allot_auction,),
    "AUCTION_SETTLE": (settle_auction,),
    "OFFER_OPEN": (open_offer,),
    "SUBSCRIBE": (subscribe,),
    "TENDER": (tender,),
    "OFFER_CLOSE": (close_offer,),
    "OFFER_SETTLE": (settle_offer,),
    "MINTER_AUTHORISE": (authorise_minter,),
    "MINTER_REVOKE": (revoke_minter,),
    "CASH_MINT": (mint_cash,),
    "CASH_BURN": (burn_cash,),
    "TRANSFER": (transfer, transfer_of_investor),
    "DVP_PROPOSE": (propose,),
    "DVP_ACCEPT": (accept,),
    "DVP_SETTLE": (settle,),
    "DVP_CANCEL": (cancel,),
    "DVP_MATCH": (match,),
    "PAYMENT_QUEUE": (queue_payment,),
    "PAYMENT_CANCEL": (cancel_payment,),
    "FREEZE": (freeze,),
    "UNFREEZE": (unfreeze,),
    "PAUSE": (pause,),
    "UNPAUSE": (unpause,),
    "DAY_OPEN": (open_day,),
    "COUPON_DECLARE": (declare_coupon,),
    "COUPON_PAY": (pay_coupon,),
    "REDEEM": (redeem,),
    "CLAIM_ADD": (claim, claim_of_pvara),
    "CLAIM_REVOKE": (revoke_claim,),
    "FORCED_TRANSFER": (forced_transfer,),
    "VALIDATOR_UPDATE": (remove_validator,),
    "SETTINGS_UPDATE": (change_settings,),
    "ASSET_REGISTER": (register_asset,),
    "BID_COMMIT": (commit_bid,),
    "BID_REVEAL": (reveal_bid,),
    "EVIDENCE": (give_evidence,),
    "RATE_FIX": (fix_rate,),
    "TAX_RATE_SET": (set_tax_rate,),
    "SERIES_RESTRICT": (restrict_series,),
    "PRICE_FIX": (fix_price, fix_yield),
    "VAULT_ATTEST": (attest_vault,),
    "VAULT_REPORT": (report_stock,),
    "SERIES_HALT": (halt_series,),
    "SERIES_RESUME": (resume_series,),
    "COMMODITY_MINT": (mint_commodity,),
    "COMMODITY_REDEEM": (redeem_commodity,),
    "KEY_RECOVER": (recover_key, recover_key_of_anybody),
    "PARTY_BAR": (bar,),
    "PARTY_READMIT": (readmit,),
    "SECURITIES_CANCEL": (cancel_securities,),
    "RULES_UPGRADE": (upgrade_rules,),
    "HOLIDAYS_ADD": (add_holidays,),
    "COLLATERAL_SET": (set_collateral,),
    "CREDIT_DRAW": (draw_credit,),
    "CREDIT_REPAY": (repay_credit,),
    "CONTRACT_CALL": (call_contract,),
    "PAY_DUE": (pay_due,),
    "NOOP": (noop,),
}

ALL = [
    (type_name, make)
    for type_name, makers in SAMPLES.items()
    for make in makers
    if make is not call_contract
]
"""The samples that succeed on any desk."""


def envelope(type_name: str, body: Any, cosigners: tuple[str, ...]) -> dict[str, Any]:
    """Extra request fields for a sample: KEY_ROTATE needs the new key's co-signature."""
    if type_name != "KEY_ROTATE" or not cosigners:
        return {}
    from consensus.messages import CoSignature

    return {"cosignatures": (CoSignature(cosigners[0], body.new_public_key, b""),)}
