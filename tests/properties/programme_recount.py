"""Draws markets whose prices move, and recounts their tokens from the exported files."""

import csv
import datetime
from collections import Counter, defaultdict
from fractions import Fraction
from typing import NamedTuple

from scenarios.support.rng import Stream
from tests.properties.price_recount import PriceRecount

START, DAYS, DAY_S, PPM = datetime.date(2027, 3, 1), 8, 20, 10**6
DEBTS = ("EUR SHORT", "EUR LONG", "USD DOLLAR", "EUR BOND")
BANKS = {"home": "DE", "near": "DE", "gulf": "AE", "nowhere": None}


def drawn_market(seed: int) -> dict:
    """A bond, bills that mature and gold, under a tight cap, with changing rates, prices and
    stocks."""
    draw, steps = Stream(seed, "history"), []
    prices = [draw.between(70, 130) for _ in range(DAYS)]
    for second in sorted(draw.between(2, DAYS * DAY_S - 20) for _ in range(48)):
        giver, taker = draw.sample(list(BANKS), 2)
        gold = f"{draw.between(1, 5)} oz GOLD"
        debt = f"{draw.between(1, 9)}00 {draw.pick(DEBTS)}"
        verbs = (
            {
                "issue": f"{draw.between(3, 9)} oz GOLD",
                "to": taker,
                "price": prices[second // DAY_S],
            },
            {"issue": debt, "to": taker, "price": 99},
            {"pay": draw.pick((gold, debt)), "from": giver, "to": taker},
            {"redeem": gold, "from": giver},
        )
        stock = {"attest": f"{draw.between(2, 60)} oz GOLD"}
        fixings = (
            {"fix": "GOLD", "price": f"{draw.between(70, 190)} EUR"},
            {"fix": "GOLD", "price": f"{draw.between(70, 190)} USD"},
            {"fix": draw.pick(("LONG", "BOND")), "price": draw.between(90, 102)},
            {"fix": draw.pick(("LONG", "BOND")), "yield": f"{draw.between(1, 14)}%"},
            {"fix": "EUR", "per_usd": draw.between(700_000, 1_300_000) / 10**6},
        )
        verb = draw.pick((*verbs, *verbs, stock, draw.pick(fixings), draw.pick(fixings)))
        steps.append(verb | {"at": f"{second}s", "expect_code": "any", "wait": False})
    dates = [START + datetime.timedelta(days) for days in (2, 4, 8)]
    rates = [{"date": date, "per_usd": {"EUR": draw.between(70, 130) / 100}} for date in dates]
    parties = [
        {"id": "mof", "role": "ministry", "country": "DE", "balance": ["90000 EUR", "90000 USD"]},
        {"id": "cb", "role": "central-bank"},
        {"id": "vault", "role": "vault"},
    ]
    for bank, country in BANKS.items():
        balance = ["90000 EUR", "90000 USD", f"{draw.between(1, 9)}00 EUR SHORT", "100 EUR BOND"]
        place = {"country": country} if country else {}
        parties.append({"id": bank, "role": "bank", "balance": balance} | place)
    bills = (("SHORT", "EUR", 7), ("LONG", "EUR", 91), ("DOLLAR", "USD", 9))
    series = [
        {
            "id": id_,
            "instrument": "bill",
            "currency": currency,
            "denomination": f"100 {currency}",
            "maturity_date": START + datetime.timedelta(days),
        }
        for id_, currency, days in bills
    ]
    bond = {"instrument": "bond", "coupon": "6%", "maturity_date": START.replace(year=2032)}
    bond |= {"denomination": "100 EUR", "terms": {"frequency": 1}}
    series.append({"id": "BOND", "price": draw.between(95, 105)} | bond)
    return {
        "schema": 6,
        "name": "drawn",
        "seed": seed,
        "duration": f"{DAYS * DAY_S}s",
        "calendar": {"start": START, "day": f"{DAY_S}s"},
        "validators": 4,
        "consensus": {"protocol": ("pbft", "qbft", "raft")[seed % 3], "signatures": "fast"},
        "faults": [f"crash node=leader at={draw.between(5, 100)}s for=9s"],
        "workload": [
            {"kind": "days", "per_usd": {"EUR": 0.93}, "rate_changes": rates},
            {"kind": "coupons"},
        ],
        "steps": steps,
        "genesis": {
            "include": "none",
            "currencies": ["EUR", "USD"],
            "policies": {"programme_cap": f"{draw.between(5, 9)}000 USD"},
            "parties": parties,
            "series": [*series, {"id": "GOLD", "instrument": "commodity"}],
        },
    }


def rate_e4_of(fields: dict, name: str) -> Fraction:
    """An exported exchange rate in ten-thousandths, with all its digits; 0 if there is none."""
    if exact := fields.get(f"exact_{name}"):
        return Fraction(exact) * 10_000
    return Fraction(fields.get(f"{name}_e4", 0))


class Peaks(NamedTuple):
    cap_cents: Fraction
    value_cents: float
    abroad_ppm: int


class Recount:
    """The tokens' holdings, their values in US cents and the vaults' stocks, block by block."""

    def __init__(self, genesis: dict, market: PriceRecount | None) -> None:
        self.market = market
        self.home = genesis["currencies"][0]
        self.series = {series["id"]: series for series in genesis["series"]}
        self.owners = {account["id"]: account["owner"] for account in genesis["accounts"]}
        self.countries = {party["id"]: party.get("country", "PK") for party in genesis["parties"]}
        self.rates, self.prices, self.stock = {"USD": 10_000}, {}, {}
        self.redeemed = Counter()
        self.held, self.cents = defaultdict(Counter), defaultdict(Counter)
        self.roundings = 0
        for fix in genesis.get("fx_fixes", ()):
            self.learn("FX_FIX", fix)
        for opening in genesis["balances"]:
            account, asset, amount = opening["account"], opening["asset"], opening["amount"]
            if asset in self.series:
                self.held[asset][account] += amount
                if rate := rate_e4_of(opening, "fx_rate"):
                    self.cents[asset][account] += Fraction(amount * 10_000, rate)
                    self.roundings += 1

    def learn(self, type_: str, body: dict) -> None:
        """Follows an accepted transaction, apart from its postings."""
        if type_ == "FX_FIX":
            self.rates[body.get("currency") or self.home] = rate_e4_of(body, "rate")
        elif type_ == "PRICE_FIX" and "metal" in body:
            self.prices[body["metal"]] = body
        elif type_ == "SERIES_DEFINE":
            self.series[body["id"]] = body
        elif type_ == "ACCOUNT_OPEN":
            self.owners[body["id"]] = body["owner"]
        elif type_ == "PARTY_REGISTER":
            self.countries[body["id"]] = body.get("country", "PK")
        elif type_ == "VAULT_ATTEST" or (
            type_ == "VAULT_REPORT" and body.get("amount") is not None
        ):
            bars = (bar["fine_units"] for bar in body.get("bars", ()) if not bar.get("encumbered"))
            redeemed = self.redeemed[body["series"]]
            since = redeemed - body.get("redeemed", redeemed)
            self.stock[body["series"]] = max(0, body.get("amount", sum(bars)) - since)
        elif type_ == "COMMODITY_REDEEM":
            self.stock[body["series"]] -= body["amount"]
            self.redeemed[body["series"]] += body["amount"]

    def _unit_cents(self, asset: str) -> Fraction:
        series = self.series[asset]
        if metal := series.get("metal"):  # A commodity is counted in thousandths.
            fixing = self.prices[metal]
            if "usd_price_e4" in fixing:
                return Fraction(fixing["usd_price_e4"], 10 * 10_000)
            return Fraction(fixing["price_e4"], 10 * self.rates[self.home])
        return Fraction(10_000, self.rates[series.get("currency", "PKR")])

    def post(self, asset: str, moved: Counter) -> None:
        """Senders give up value in proportion to their holding, and receivers share it."""
        held, cents = self.held[asset], self.cents[asset]
        value = self._unit_cents(asset) * moved.total() if moved.total() > 0 else 0
        for account, amount in (-moved).items():
            part = Fraction(cents[account]) * amount / held[account]
            cents[account] -= part
            value += part
        for account, amount in (+moved).items():
            cents[account] += value * amount / (+moved).total()
        held.update(moved)
        self.roundings += len(moved)

    def total_cents(self) -> Fraction:
        return sum(cents.total() for cents in self.cents.values())

    def market_value(self, asset: str) -> tuple:
        """The price, the yield and the market value in cents; None for what is unknown."""
        series, outstanding = self.series[asset], self.held[asset].total()
        per_usd = self.rates.get(self.home, 0) / 10_000
        price, percent = (
            self.market.price_and_yield(asset, per_usd) if self.market else (None, None)
        )
        # A commodity is counted in thousandths, and priced in the home currency.
        currency, scale = (
            (self.home, 1000) if series.get("metal") else (series.get("currency"), 100)
        )
        if price is None or currency not in self.rates:
            return price, percent, None
        return price, percent, outstanding * price * scale / self.rates[currency]

    def peaks(self) -> Peaks:
        """The present values of the figures that are peaks."""
        held = [asset for asset in self.series if self.held[asset].total()]
        values = [self.market_value(asset)[2] or 0 for asset in held]
        shares_ppm = [self.token(asset)[1] or 0 for asset in held]
        return Peaks(self.total_cents(), sum(values), max(shares_ppm, default=0))

    def token(self, asset: str) -> tuple:
        """The amount outstanding, the shares abroad and backed, and the value in cents."""
        held, outstanding = self.held[asset], self.held[asset].total()
        home = self.countries[self.owners[self.series[asset]["issuer_account"]]]
        abroad = sum(held[it] for it in held if self.countries[self.owners[it]] not in (home, "ZZ"))
        abroad_ppm = PPM * abroad // outstanding if outstanding and home != "ZZ" else None
        backed_ppm = None
        if asset in self.stock:
            backed_ppm = min(PPM, PPM * self.stock[asset] // outstanding) if outstanding else PPM
        return outstanding, abroad_ppm, backed_ppm, self.cents[asset].total()


def read(path) -> list[dict]:
    return list(csv.DictReader(path.read_text("utf-8-sig").splitlines()))
