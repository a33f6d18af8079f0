"""In generated markets, the table of gains and losses equals a recount from the exported files.

The product values a token only around its flows. The recount values every holding before and after
each transaction, in floats and with price formulas of its own.
"""

import json
from collections import Counter, defaultdict

import pytest

import chainsim
from chainsim.cli.study_run.export import command as export
from tests.cases import sized
from tests.properties.price_recount import PriceRecount
from tests.properties.programme_recount import Recount, drawn_market, read

pytestmark = pytest.mark.slow

CENTS_PER_FLOW = 1
"""The product rounds values to cents at each flow, and the recount doesn't."""


def values_by_country(recount: Recount) -> dict[str, dict[str, float]]:
    """Token -> country -> market value in cents. It omits the tokens whose value is unknown."""
    values = {}
    for token in recount.series:
        held, cents = recount.held[token], recount.market_value(token)[2]
        if held.total() and cents is None:
            continue
        values[token] = defaultdict(float)
        for account, quantity in (+held).items():
            country = recount.countries[recount.owners[account]]
            values[token][country] += cents * quantity / held.total()
    return values


def recounted_gains(folder, genesis: dict) -> tuple[dict, Counter]:
    """Returns (token, country) -> column -> cents, and the number of each token's flows."""
    recount = Recount(genesis, PriceRecount(genesis))
    bodies = {
        (row["height"], row["position"]): json.loads(row["body"])["body"]
        for row in read(folder / "transactions.csv")
    }
    postings = defaultdict(lambda: defaultdict(Counter))
    for row in read(folder / "postings.csv"):
        if row["asset"] in recount.series:
            place = row["height"], row["position"]
            postings[place][row["asset"]][row["account"]] += int(row["delta"])
    table, flow_counts, valued = defaultdict(Counter), Counter(), set()

    def book(column: str) -> None:
        for token, values in values_by_country(recount).items():
            for country in {*recount.countries.values()}:
                cell = table[token, country]
                cell[column if token in valued else "opening"] += values[country] - cell["closing"]
                cell["closing"] = values[country]
            valued.add(token)

    book("opening")
    for row in read(folder / "receipts.csv"):
        place = row["height"], row["position"]
        if row["code"] == "OK":
            recount.learn(row["type"], bodies.get(place, {}))
            recount.market.learn(row["type"], bodies.get(place, {}), bool(postings[place]))
            book("gain")
        for token, moved in postings[place].items():
            recount.post(token, moved)
            flow_counts[token] += 1
            book("flows")
    return table, flow_counts


@pytest.mark.parametrize("seed", sized(range(2), range(20)))
def test_the_gains_equal_a_recount_of_the_exported_postings(seed, tmp_path):
    run = chainsim.run(drawn_market(seed), seed=seed, out=tmp_path)
    for format_, target in (("csv", tmp_path / "csv"), ("genesis", tmp_path / "start.json")):
        export.main(
            [str(run.folder), "--format", format_, "-o", str(target)], standalone_mode=False
        )
    genesis = json.loads((tmp_path / "start.json").read_text())
    expected, flow_counts = recounted_gains(tmp_path / "csv", genesis)
    programme, closing = run.chain.programme(), Counter()
    assert len(programme.gains) > 5
    exported = read(tmp_path / "csv" / "programme_gains.csv")
    assert [(row["series"], row["country"], int(row["gain"])) for row in exported] == [
        (row.series, row.country or "", row.gain.minor) for row in programme.gains
    ]
    for row in programme.gains:
        cents = {name: getattr(row, name).minor for name in ("opening", "flows", "gain", "closing")}
        recounted = expected.pop((row.series, row.country or "ZZ"))
        tolerance = 2 + CENTS_PER_FLOW * flow_counts[row.series]
        assert cents == pytest.approx({name: recounted[name] for name in cents}, abs=tolerance), row
        assert cents["opening"] + cents["flows"] + cents["gain"] == cents["closing"]
        closing[row.series] += cents["closing"]
    assert all(abs(cell["gain"]) < 1 for cell in expected.values())
    values = {token.id: token.value.market_value.minor for token in programme.tokens}
    assert dict(closing) == {id_: values[id_] for id_ in closing}
