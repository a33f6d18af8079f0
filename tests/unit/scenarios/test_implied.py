"""A scenario keeps its genesis when a tool replaces its workloads and saves it."""

from scenarios.loader import load_text, resolved_toml
from scenarios.loading.checking.implied import with_workloads
from scenarios.market.genesis import cheap_keys, make_genesis
from tests.simulation.markets.euro_market import AUCTION, MARKET

CUSTODY = "".join(f'{{ id = "{it}/b", owner = "{it}" }},' for it in ("alder", "birch"))


def test_added_purchases_do_not_redirect_the_income_of_a_saved_scenario():
    text = MARKET.replace("accounts = [", f"accounts = [{CUSTODY}")
    quiet = load_text(text)
    buying = load_text(text + AUCTION, overrides=["workload[1].securities='b'"])
    saved = load_text(resolved_toml(with_workloads(quiet, buying.workload)))
    before, derived, after = (make_genesis(it, cheap_keys(it)) for it in (quiet, buying, saved))
    assert before == after != derived
