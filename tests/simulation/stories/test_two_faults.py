"""If two things go wrong in one run, the summary neither omits one nor blames it for the other."""

import pytest

import chainsim
from chainsim.report.wording.names import Names
from chainsim.report.wording.story.facts import story_of
from chainsim.report.wording.story.opening import opening
from tests.unit.cli.printed import fits_one_screen, told

pytestmark = pytest.mark.slow

MARKET = """
schema = 6
name = "two-faults"
duration = 2027-03-05T20:00:00
calendar = { start = 2027-03-03, hours = "09:00-17:00" }
validators = 4
consensus.signatures = "fast"
workload = [{ kind = "coupons" }]

[genesis]
include = "none"
country = "PL"
currencies = ["PLN"]
parties = [
  { id = "mof", role = "ministry", balance = ["9m PLN"] },
  { id = "cb", role = "central-bank" },
  { id = "sec", role = "licensor" },
  { id = "east", role = "exchange" },
  { id = "north", role = "bank", balance = ["50m PLN", "50m PLN BOND"] },
  { id = "south", role = "bank", balance = ["50m PLN", "40m PLN BOND"] },
  { id = "oslo", role = "investor", country = "NO", custodian = "north", balance = ["40m PLN"] },
  { id = "fund", role = "investor", custodian = "east", balance = ["40m PLN", "10m PLN BOND"] },
]
series = [
  { id = "BOND", instrument = "bond", coupon = "5%", issue_date = 2026-09-05, maturity_date = 2031-09-05 },
]
"""  # noqa: E501
RESTRICT = 'at = 2027-03-03T10:00:00, restrict = "BOND", max_abroad = "3%"'
SUSPEND = 'at = 2027-03-04T10:00:00, suspend = "east"'
MOF_AWAY = "crash node=mof at=2027-03-03T09:30:00 for=3h"
SEC_AWAY = "crash node=sec at=2027-03-04T09:30:00 for=3h"
NORTH_AWAY = "crash node=north at=2027-03-03T10:00:00 for=25h"
LATE_COUPON = "crash node=cb at=2027-03-05T08:00:00 for=10h"


def sale(day, seller, buyer, millions, code="any"):
    deal = f'sell = "{millions}m PLN BOND", from = "{seller}", to = "{buyer}"'
    return f'at = 2027-03-0{day}T11:00:00, {deal}, expect_code = "{code}"'


OVERTAKING = [RESTRICT, sale(3, "north", "oslo", 4), SUSPEND, sale(4, "fund", "south", 2)]


def run(steps, *faults, is_compared=False):
    lines = [f"faults = {list(faults)}", "steps = [", *(f"{{ {it} }}," for it in steps), "]"]
    if is_compared:
        lines.append('expect.beside = "undisturbed"')
    return chainsim.run("\n".join((*lines, MARKET))).summary


def topics(summary):
    names = Names(summary, None)
    return [phrase.topic for phrase in opening(summary, story_of(summary, names), names)]


@pytest.fixture(scope="module")
def overtaken():
    """Oslo buys ahead of a limit, and the fund sells ahead of its exchange's suspension."""
    return run(OVERTAKING, MOF_AWAY, SEC_AWAY, is_compared=True)


def test_proceeds_that_replace_stranded_bonds_are_not_stranded_by_the_faults(overtaken):
    [firm] = overtaken.highlights.custody
    assert firm.is_stranded
    assert not overtaken.highlights.stranded_by_faults


def test_excess_after_a_purchase_that_overtook_the_limit_is_put_down_to_the_holdings(overtaken):
    assert "(abroad: 4 % of 3 %), because of holdings from before the limit" in told(overtaken)


def test_changed_coupon_has_the_cause_of_each_holder(overtaken):
    blamed = {}
    for balance in overtaken.changes.balances:
        parties = (party for cause in balance.causes for party in cause.parties)
        blamed.setdefault(balance.party, set()).update(parties)
    assert blamed == {"north": {"mof"}, "oslo": {"mof"}, "south": {"sec"}, "fund": {"sec"}}
    [coupon] = (it for it in overtaken.changes.receipts if it.type == "COUPON_PAY")
    assert coupon.cause.parties == ("mof", "sec")


@pytest.mark.parametrize("faults", [[SEC_AWAY], [MOF_AWAY, SEC_AWAY]])
def test_run_without_a_comparison_counts_each_overtaken_order_once(faults):
    summary = run([*OVERTAKING, sale(4, "fund", "north", 1)], *faults)
    assert summary.held_back.count == len(faults)
    assert ("one of 2 overtaken orders" in told(summary)) == (len(faults) == 2)


@pytest.mark.parametrize("is_compared", [False, True])
def test_opening_tells_a_late_payment_after_a_failure(is_compared):
    steps = [sale(3, "north", "south", 1, "OK")]
    summary = run(steps, NORTH_AWAY, LATE_COUPON, is_compared=is_compared)
    assert topics(summary) == ["failed", "late"]
    assert fits_one_screen(summary, None)


def test_opening_tells_a_blocked_step_that_fails_the_run_before_what_is_stranded():
    summary = run([SUSPEND, sale(4, "fund", "south", 2, "OK")], LATE_COUPON)
    assert topics(summary) == ["late", "blocked"]


def test_failure_that_happens_anyway_does_not_displace_the_service():
    summary = run([sale(3, "north", "south", 60, "OK")], LATE_COUPON, is_compared=True)
    assert topics(summary) == ["late", "outage"]
