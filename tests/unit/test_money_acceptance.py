"""A longer outage may hold up less only by the value that it saves."""

import pytest

from tools.acceptance import money, money_recount
from tools.acceptance.command import Scale


def table(settled_us):
    sale = {"kind": "allotment", "series": "BILL", "reference": "march", "currency": "PKR"}
    return [sale | {"amount_minor": 30, "settled_us": settled_us}]


@pytest.mark.parametrize(
    ("shorter_us", "longer_us", "baseline_us", "fall", "passes"),
    [
        pytest.param(None, 1, 1, 30, True, id="saved"),
        pytest.param(None, 1, 1, 31, False, id="more than saved"),
        pytest.param(9, 1, 1, 1, False, id="only earlier"),
        pytest.param(9, None, 1, 1, False, id="lost"),
        pytest.param(None, 1, None, 1, False, id="never held up"),
    ],
)
def test_only_saved_value_excuses_a_fall(shorter_us, longer_us, baseline_us, fall, passes):
    saved = money_recount.value_saved(*map(table, (shorter_us, longer_us, baseline_us)), {"PKR": 1})
    market = {"recounts": [], "pairs": [("outage", 100, 100 - fall, saved)]}
    _, verdict = money.verdicts({f"market/{money.FIRST}": market}, Scale(1))
    assert verdict.ok == passes
