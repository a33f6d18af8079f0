"""The measurement of the ledger's guards tells the places that call one guard apart."""

from functools import partial

import pytest
from msgspec.structs import replace

from chainsim.explore.sweep.ledger_run import run_on_ledger
from scenarios.loader import load
from tools.mutation.guards import NOTICED, Observer
from tools.mutation.measure import isolated
from tools.mutation.places import places

pytestmark = pytest.mark.slow

STEPS = """workload=[{ kind = "script", steps = [
  { at = "1s", from = "sbp", tx = "FREEZE", body = { party = "exchange-a", order = "one" } },
  { at = "2s", from = "exchange-a", tx = "TRANSFER", body = { source = "exchange-a/main", target = "mof/cash", amount = "1.00 PKR" } },
] }]"""  # noqa: E501


def test_guard_has_a_place_for_each_step_of_a_deal_that_calls_it():
    found = {it.calls[0].function for it in places() if it.guard.function == "check_backing"}
    assert found == {"mint", "open_auction", "open_offer", "settle"}


@pytest.mark.filterwarnings("ignore:.*multi-threaded:DeprecationWarning")  # xdist has a thread
def test_refusal_counts_only_for_its_own_place_and_the_audit_notices_its_absence():
    def observed():
        observer = Observer()
        run = partial(run_on_ledger, replace(load("explore-money", (STEPS,)), explore=None))
        observer.observe(run)
        frozen = [it for it in observer.refused if it.guard.function == "check_not_frozen"]
        return {it.calls[0].function: observer.drop(it, [run]) for it in frozen}

    assert isolated(observed) == {"transfer": NOTICED}
