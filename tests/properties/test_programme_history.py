"""In generated markets, the programme's history equals a recount of the exported postings.

The recount reads only exported files. It values each issue by the rates and prices that the
transactions fixed, in exact fractions, and never reads the ledger's own count of the cap. It
derives market values with formulas of its own.
"""

import datetime
import json
from collections import Counter, defaultdict
from fractions import Fraction
from itertools import groupby

import pytest

import chainsim
from chainsim.cli.study_run.export import command as export
from tests.cases import sized
from tests.properties.price_recount import PriceRecount
from tests.properties.programme_recount import PPM, Peaks, Recount, drawn_market, rate_e4_of, read

pytestmark = pytest.mark.slow


class Changes:
    """Finds where a market value counts, which is not between fixings that belong together."""

    def __init__(self, recount: Recount) -> None:
        self.recount, self.fixed, self.fixed_us = recount, set(), None

    def newly_fixed(self, type_: str, body: dict) -> str | None:
        """The currency, metal or series to which a transaction gives a new value."""
        recount = self.recount
        if type_ == "FX_FIX":
            currency = body.get("currency") or recount.home
            return currency if rate_e4_of(body, "rate") != recount.rates.get(currency) else None
        if type_ == "PRICE_FIX" and "metal" in body and recount.market:
            price = recount.market_value("GOLD")[0] or 0
            return body["metal"] if body["price_e4"] != round(price * 10_000) else None
        return body.get("series") if type_ == "PRICE_FIX" else None

    def ends_before_block(self, types: set[str], time_us: int) -> bool:
        has_fixing = bool(types & {"FX_FIX", "PRICE_FIX"})
        is_soon = self.fixed_us is not None and time_us - self.fixed_us <= 10_000_000
        self.fixed_us = time_us if has_fixing or "DAY_OPEN" in types else None
        if has_fixing and is_soon and "DAY_OPEN" not in types:
            return False
        self.fixed = set()
        return True

    def ends_before_transaction(self, type_: str, body: dict) -> bool:
        thing = self.newly_fixed(type_, body)
        is_again = thing is not None and thing in self.fixed
        self.fixed = {thing} if is_again else self.fixed | {thing}
        return is_again


def recounted_days(folder, recount: Recount, date: datetime.date):
    """Yields each day with its peaks, while the ``recount`` stands at the day's end."""
    bodies = {(row["height"], row["position"]): row for row in read(folder / "transactions.csv")}
    moves = defaultdict(lambda: defaultdict(Counter))
    for row in read(folder / "postings.csv"):
        moves[row["height"], row["position"]][row["asset"]][row["account"]] += int(row["delta"])
    times_us = {row["height"]: int(row["time_us"]) for row in read(folder / "blocks.csv")}
    peaks, changes = recount.peaks(), Changes(recount)
    for height, rows in groupby(read(folder / "receipts.csv"), lambda row: row["height"]):
        accepted = [(row["type"], (height, row["position"])) for row in rows if row["code"] == "OK"]
        sent = {at: json.loads(bodies[at]["body"])["body"] for _, at in accepted if at in bodies}
        types = {type_ for type_, _ in accepted}
        supply = (moved.total() for _, at in accepted for moved in moves[at].values())
        changes_value = any(supply) or types & {"DAY_OPEN", "FX_FIX", "PRICE_FIX"}
        if changes_value and changes.ends_before_block(types, times_us[height]):
            peaks = Peaks(*map(max, peaks, recount.peaks()))
        for opened in (sent[at]["date"] for type_, at in accepted if type_ == "DAY_OPEN"):
            while date < datetime.date.fromisoformat(opened):
                yield date, peaks
                date, peaks = date + datetime.timedelta(1), recount.peaks()
        for type_, at in accepted:
            if changes.ends_before_transaction(type_, sent.get(at, {})):
                peaks = peaks._replace(value_cents=max(peaks.value_cents, recount.peaks()[1]))
            recount.learn(type_, sent.get(at, {}))
            tokens = moves[at].keys() & recount.series.keys()
            for asset in tokens:
                recount.post(asset, moves[at][asset])
            if recount.market:
                recount.market.learn(type_, sent.get(at, {}), has_issued=bool(tokens))
        # The other peaks count after every block.
        peaks = Peaks(*map(max, peaks, recount.peaks()._replace(value_cents=0)))
    yield date, Peaks(*map(max, peaks, recount.peaks()))


def assert_same_market_value(row: dict, recounted: tuple) -> None:
    """The product rounds a value twice to a cent, and a yield to four decimal places."""
    tolerances = {"price": 1e-4, "yield_percent": 1e-4, "market_value": 1.5}
    for (name, tolerance), expected in zip(tolerances.items(), recounted, strict=True):
        exported = float(row[name]) if row[name] else None
        assert exported == pytest.approx(expected, abs=tolerance), (name, row)


@pytest.mark.parametrize("seed", sized((1, 3), range(200)))
def test_the_history_equals_a_recount_of_the_exported_postings(seed, tmp_path):
    # The explorer's markets add auctions, offers, buy-backs, seizures and new parties.
    # The recount doesn't know the conventions that their prices need.
    is_drawn = seed % 4 != 3
    market = drawn_market(seed) if is_drawn else "explore-money"
    run = chainsim.run(market, seed=seed, out=tmp_path)
    for format_, target in (("csv", tmp_path / "csv"), ("genesis", tmp_path / "start.json")):
        export.main(
            [str(run.folder), "--format", format_, "-o", str(target)], standalone_mode=False
        )
    genesis = json.loads((tmp_path / "start.json").read_text())
    recount = Recount(genesis, PriceRecount(genesis) if is_drawn else None)
    cap = genesis["policies"]["programme_cap_cents"]
    exported = read(tmp_path / "csv" / "programme_history.csv")
    rows = {(row["date"], row["series"]): row for row in exported}
    assert len(rows) == len(exported) > 5

    def is_near(ppm: int, cents: Fraction) -> bool:
        """The ledger rounds each posting's value to a cent."""
        return abs(Fraction(ppm * cap, PPM) - cents) <= recount.roundings + 1

    days, slack_cents = {}, 1.5 * len(recount.series)
    for date, peaks in recounted_days(tmp_path / "csv", recount, run.scenario.calendar.start):
        days[date] = peaks
        for asset in recount.series:
            *exact, cents = recount.token(asset)
            row = rows.pop((str(date), asset), None)
            if row is None:
                assert exact[0] == 0, (date, asset)
                continue
            cells = (row[name] for name in ("outstanding", "abroad_ppm", "backed_ppm"))
            assert [int(cell) if cell else None for cell in cells] == exact, (date, asset)
            assert abs(int(row["cap_used"]) - cents) <= recount.roundings
            assert is_near(int(row["cap_used_ppm"]), cents)
            assert is_near(int(row["programme_peak_ppm"]), peaks.cap_cents)
            if is_drawn:
                assert_same_market_value(row, recount.market_value(asset))
                assert abs(int(row["peak_market_value"]) - peaks.value_cents) <= slack_cents
    assert not rows
    programme, figure = run.chain.programme(), run.summary.figures["cap_used_ppm"]
    assert figure == max(programme.cap_peak.daily_ppm) <= PPM
    assert is_near(figure, max(peaks.cap_cents for peaks in days.values()))
    assert is_near(figure, days[programme.cap_peak.date].cap_cents)
    highest = max(int(row["peak_market_value"]) for row in exported)
    assert run.summary.figures["market_value"] == programme.value_peak.value.minor == highest
    assert bool(run.summary.highlights.above_cap) == (highest > cap)
    if is_drawn:  # The explorer's markets repay their holders in several blocks.
        abroad_ppm = max(peaks.abroad_ppm for peaks in days.values())
        assert run.summary.figures["share_abroad_ppm"] - abroad_ppm in (0, 1)
    last = {row["series"]: int(row["cap_used"]) for row in exported}
    assert last == {
        token.id: token.cap_used.minor for token in programme.tokens if token.id in last
    }
