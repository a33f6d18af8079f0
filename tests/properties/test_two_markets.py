"""The ledger and its reference model agree on issuance, the programme cap and the validator set."""

from collections.abc import Callable

import pytest
from hypothesis import settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, rule

from scenarios.support.rng import Stream
from tests.properties.two_markets import TwoMarkets, walk
from tests.simulation.shipped import broken_guards
from tests.simulation.shipped.broken_guards import Patch

pytestmark = pytest.mark.slow


class Machine(RuleBasedStateMachine):
    """Executes blocks of random transactions on both ledgers."""

    def __init__(self) -> None:
        super().__init__()
        self.both = TwoMarkets()

    @rule(seeds=st.lists(st.integers(0, 2**20), min_size=1, max_size=4))
    def block(self, seeds: list[int]) -> None:
        self.both.block([self.both.act(Stream(seed, "act")) for seed in seeds])


TestMachine = Machine.TestCase
TestMachine.settings = settings(max_examples=10, stateful_step_count=30, deadline=None)


def test_random_walks_cover_issuance_transactions_and_their_error_codes() -> None:
    seen: set[tuple[str, str]] = set()
    for seed in range(6):
        seen |= set(walk(seed, 250).codes)
    assert {kind for kind, code in seen if code == "OK"} >= {
        "ASSET_REGISTER", "SERIES_DEFINE", "AUCTION_OPEN", "BID", "AUCTION_CLOSE",
        "AUCTION_ALLOT", "AUCTION_SETTLE", "VAULT_ATTEST", "COMMODITY_MINT", "VALIDATOR_UPDATE",
    }  # fmt: skip
    assert {code for _, code in seen} >= {
        "E_BACKING", "E_CAP", "E_STALE_ATTEST", "E_FX_STALE", "E_LATE", "E_PRICE", "E_QUORUM",
    }  # fmt: skip


@pytest.mark.acceptance
@pytest.mark.parametrize(
    "broken",
    [
        broken_guards.no_cap,
        broken_guards.any_allotment,
        broken_guards.attestations_never_age,
        broken_guards.revoked_validators_stay,
        broken_guards.rates_not_ranked,
        broken_guards.locked_rounded_down,
    ],
)
def test_random_walks_detect_disabled_issuance_guards(broken: Callable[[], Patch]) -> None:
    with broken(), pytest.raises(AssertionError):
        for seed in range(12):
            walk(seed, 250)
