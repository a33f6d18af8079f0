"""In generated markets, the programme's history equals a recount of the exported postings.

The recount reads only exported files. It values each issue by the rates and prices that the
transactions fixed, in exact fractions, and never reads the ledger's own count of the cap.
"""

import csv
import datetime
import json
from collections import Counter, defaultdict
from fractions import Fraction
from itertools import groupby

import pytest

import chainsim
from chainsim.cli.study_run.export import command as export
from scenarios.support.rng import Stream
from tests.cases import sized

pytestmark = pytest.mark.slow

START, DAYS, DAY_S, PPM = datetime.date(2027, 3, 1), 8, 20, 10**6
BANKS = {"home": "DE", "near": "DE", "gulf": "AE", "nowhere": None}


def drawn_market(seed: int) -> dict:
    """Bills that mature and gold, under a tight cap, with changing rates, prices and stocks."""
    draw, steps = Stream(seed, "history"), []
    prices = [draw.between(70, 130) for _ in range(DAYS)]
    for second in sorted(draw.between(2, DAYS * DAY_S - 20) for _ in range(40)):
        giver, taker = draw.sample(list(BANKS), 2)
        gold = f"{draw.between(1, 5)} oz GOLD"
        debt = f"{draw.between(1, 9)}00 {draw.pick(('EUR SHORT', 'EUR LONG', 'USD DOLLAR'))}"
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
        verb = draw.pick((*verbs, *verbs, stock))
        steps.append(verb | {"at": f"{second}s", "expect_code": "any", "wait": False})
    dates = [START + datetime.timedelta(days) for days in (2, 4, 8)]
    rates = [{"date": date, "per_usd": {"EUR": draw.between(70, 130) / 100}} for date in dates]
    parties = [
        {"id": "mof", "role": "ministry", "country": "DE", "balance": ["90000 EUR", "90000 USD"]},
        {"id": "cb", "role": "central-bank"},
        {"id": "vault", "role": "vault"},
    ]
    for bank, country in BANKS.items():
        balance = ["90000 EUR", "90000 USD", f"{draw.between(1, 9)}00 EUR SHORT"]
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


class Recount:
    """The tokens' holdings, their values in US cents and the vaults' stocks, block by block."""

    def __init__(self, genesis: dict) -> None:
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
                if rate := opening.get("fx_rate_e4"):
                    self.cents[asset][account] += Fraction(amount * 10_000, rate)
                    self.roundings += 1

    def learn(self, type_: str, body: dict) -> None:
        """Follows an accepted transaction, apart from its postings."""
        if type_ == "FX_FIX":
            self.rates[body.get("currency") or self.home] = body["rate_e4"]
        elif type_ == "PRICE_FIX":
            self.prices[body["metal"]] = body["price_e4"]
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
            return Fraction(self.prices[metal], 10 * self.rates[self.home])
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


def recounted_days(folder, recount: Recount, date: datetime.date):
    """Yields each day with its tokens at its end, and its peak in cents."""
    bodies = {(row["height"], row["position"]): row for row in read(folder / "transactions.csv")}
    moves = defaultdict(lambda: defaultdict(Counter))
    for row in read(folder / "postings.csv"):
        moves[row["height"], row["position"]][row["asset"]][row["account"]] += int(row["delta"])
    peak = recount.total_cents()
    for height, rows in groupby(read(folder / "receipts.csv"), lambda row: row["height"]):
        accepted = [(row["type"], (height, row["position"])) for row in rows if row["code"] == "OK"]
        sent = {at: json.loads(bodies[at]["body"])["body"] for _, at in accepted if at in bodies}
        for opened in (sent[at]["date"] for type_, at in accepted if type_ == "DAY_OPEN"):
            while date < datetime.date.fromisoformat(opened):
                yield date, {asset: recount.token(asset) for asset in recount.series}, peak
                date, peak = date + datetime.timedelta(1), recount.total_cents()
        for type_, at in accepted:
            recount.learn(type_, sent.get(at, {}))
            for asset in moves[at].keys() & recount.series.keys():
                recount.post(asset, moves[at][asset])
        peak = max(peak, recount.total_cents())
    yield date, {asset: recount.token(asset) for asset in recount.series}, peak


@pytest.mark.parametrize("seed", sized(range(20), range(200)))
def test_the_history_equals_a_recount_of_the_exported_postings(seed, tmp_path):
    # The explorer's markets add auctions, offers, buy-backs, seizures and new parties.
    market = "explore-money" if seed % 4 == 3 else drawn_market(seed)
    run = chainsim.run(market, seed=seed, out=tmp_path)
    for format_, target in (("csv", tmp_path / "csv"), ("genesis", tmp_path / "start.json")):
        export.main(
            [str(run.folder), "--format", format_, "-o", str(target)], standalone_mode=False
        )
    genesis = json.loads((tmp_path / "start.json").read_text())
    recount, cap = Recount(genesis), genesis["policies"]["programme_cap_cents"]
    days = list(recounted_days(tmp_path / "csv", recount, run.scenario.calendar.start))
    exported = read(tmp_path / "csv" / "programme_history.csv")
    rows = {(row["date"], row["series"]): row for row in exported}
    assert len(rows) == len(exported) > 5

    def is_near(ppm: int, cents: Fraction) -> bool:
        """The ledger rounds each posting's value to a cent."""
        return abs(Fraction(ppm * cap, PPM) - cents) <= recount.roundings + 1

    for date, tokens, peak in days:
        for asset, (*exact, cents) in tokens.items():
            row = rows.pop((str(date), asset), None)
            if row is None:
                assert exact[0] == 0, (date, asset)
                continue
            cells = (row[name] for name in ("outstanding", "abroad_ppm", "backed_ppm"))
            assert [int(cell) if cell else None for cell in cells] == exact, (date, asset)
            assert abs(int(row["cap_used"]) - cents) <= recount.roundings
            assert is_near(int(row["cap_used_ppm"]), cents)
            assert is_near(int(row["programme_peak_ppm"]), peak)
    assert not rows
    programme, figure = run.chain.programme(), run.summary.figures["cap_used_ppm"]
    assert figure == max(programme.cap_peak.daily_ppm) <= PPM
    assert is_near(figure, max(peak for _, _, peak in days))
    assert is_near(figure, next(peak for date, _, peak in days if date == programme.cap_peak.date))
    last = {row["series"]: int(row["cap_used"]) for row in exported}
    assert last == {
        token.id: token.cap_used.minor for token in programme.tokens if token.id in last
    }
