"""``chainsim costs`` projects a ledger's lasting growth, and counts its set-up once."""

import pytest

import chainsim
from tests.cases import sized

pytestmark = pytest.mark.slow

YEAR_S = 365 * 86_400
GENESIS = {
    "include": "none",
    "currencies": ["USD"],
    "series": [{"id": "GOLD", "instrument": "commodity", "price": "2000 USD"}],
    "parties": [
        {"id": "central", "role": "central-bank"},
        {"id": "treasury", "role": "ministry"},
        {"id": "vault", "role": "vault"},
        *({"id": id_, "role": "bank", "balance": ["1m USD"]} for id_ in ("north", "south", "west")),
    ],
}
ISSUE = {"at": "1s", "issue": "100 oz GOLD", "to": "north"}
PAYMENT = {"pay": "1 oz GOLD", "from": "north", "to": "south"}
TRADE = {"sell": "1 oz GOLD", "from": "north", "to": "south", "for": "2000 USD"}


def at(seconds, step):
    return [{"at": f"{second}s"} | step for second in seconds]


def onboardings(seconds):
    return [
        {"at": f"{second}s", "onboard": f"investor-{number}", "by": "north", "country": "AE"}
        for number, second in enumerate(seconds)
    ]


def growth(length_s, *steps):
    """The entries that the projection adds for each repetition of the run."""
    document = {"schema": 6, "duration": f"{length_s}s", "validators": 4, "genesis": GENESIS}
    costs = chainsim.costs(document | {"steps": [ISSUE, *steps]}).report
    assert (costs.failed, costs.sustained) == (0, True)
    return round((costs.state_entries_after_a_year - costs.state_entries) * length_s / YEAR_S)


@pytest.mark.parametrize("length_s", sized([20], [20, 60]))
def test_set_up_first_holdings_and_a_last_halt_are_not_repeated(length_s):
    payments = at(range(4, length_s - 3), PAYMENT)
    first_holding = at([length_s - 3], PAYMENT | {"to": "west"})
    halt = at([length_s - 2], {"halt": "GOLD"})
    assert growth(length_s, *onboardings([2]), *payments, *first_holding, *halt) == 0


@pytest.mark.parametrize("seconds", [range(2, 26, 3), [2] * 8, [24] * 8], ids=str)
def test_each_trade_leaves_a_record_whenever_it_comes(seconds):
    assert growth(30, *at(seconds, TRADE)) == 8


@pytest.mark.parametrize(
    ("length_s", "seconds"),
    [(30, range(2, 30, 2)), (90, range(2, 30, 2)), (30, [24] * 14)],
    ids=["steady", "idle afterwards", "late"],
)
def test_investors_that_keep_coming_enlarge_the_state(length_s, seconds):
    """An investor has three entries: its party, its key and its account."""
    assert growth(length_s, *onboardings(seconds)) == pytest.approx(3 * 14, rel=0.1)
