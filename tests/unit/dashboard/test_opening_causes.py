"""The opening view at 80x24 blames the right party, and says what a finished run warns of."""

import pytest

from scenarios.loader import load, load_text
from scenarios.schema import Scenario
from tests.unit.dashboard.support import (
    FAST,
    HOUR_US,
    box,
    cause,
    ended,
    in_view,
    label,
    paused,
    screen,
    tile,
    until,
)

pytestmark = pytest.mark.slow

DAY = """
schema = 6
name = "day"
duration = "20h"
validators = ["mof", "cb", "reg", "ex"]
consensus.signatures = "fast"
calendar = { start = 2027-03-01, day = "24h", hours = "09:00-17:00", held_up_after = "1m" }

[genesis]
include = "none"
currencies = ["USD"]
parties = [
  { id = "mof", role = "ministry" },
  { id = "cb", role = "central-bank" },
  { id = "reg", role = "licensor" },
  { id = "registrar", role = "registrar" },
  { id = "ex", role = "exchange" },
  { id = "a", role = "bank", balance = ["50m USD", "30m USD BOND"] },
  { id = "b", role = "bank", balance = ["20m USD"] },
]
series = [{ id = "BOND", instrument = "bond", coupon = "7%", maturity_date = 2030-03-01 }]
"""
B_PAYS = '{ at = "10:30", pay = "5m USD", from = "b", to = "a" }'
A_PAYS = '{ at = "11:00", pay = "1m USD", from = "a", to = "b" }'
B_DOWN = '{ kind = "crash", node = "b", at = "10:00", for = "9h" }'


def day(steps: str, faults: str = "") -> Scenario:
    return load_text(f"steps = [{steps}]\nfaults = [{faults}]\n{DAY}")


def at(hours: float) -> int:
    return round(hours * HOUR_US)


@pytest.mark.parametrize(
    ("kind", "state"), [("crash", "down"), ("pause", "frozen"), ("isolate", "cut off")]
)
def test_request_that_the_network_never_got_is_no_stall(kind: str, state: str) -> None:
    app = paused(day(B_PAYS, B_DOWN.replace("crash", kind)), at(10.75))
    text = screen(app, 80, 24)
    assert tile(text, "speed") == "WAITING; wait 15 min"
    assert cause(text) == f"b is {state}, and has waited 15 min; all 4 validators take part."


def test_absent_payer_stalls_neither_other_requests_nor_its_own_on_its_return() -> None:
    app = paused(day(f"{B_PAYS}, {A_PAYS}", B_DOWN), 0)
    for at_us in (at(11) + 1_000, at(19) + 1_000):
        until(app.run, at_us)
        text = screen(app, 80, 24)
        assert tile(text, "speed").startswith("WAITING")
        assert cause(text).startswith("b is ")


def test_cause_of_an_overdue_deal_names_the_absent_payer() -> None:
    text = screen(paused(day(B_PAYS, B_DOWN), at(17.5)), 80, 24)
    assert cause(text) == "b is down, and has waited 7 h; 1 deal is overdue."


def test_absent_payer_is_named_beside_a_validator_that_is_down() -> None:
    faults = f'{B_DOWN}, {{ kind = "crash", node = "ex", at = "10:00", for = "9h" }}'
    text = screen(paused(day(B_PAYS, faults), at(10.75)), 80, 24)
    assert cause(text) == "ex is down; b is down, and has waited 15 min."


def test_finished_run_says_what_it_warns_of() -> None:
    steps = '{ at = "11:40", freeze = "b" }, { at = "11:50", pay = "1m USD", from = "b", to = "a" }'
    app = ended(day(steps, '{ kind = "crash", node = "cb.desk", at = "11:30", for = "30m" }'))
    text = screen(app, 80, 24)
    assert cause(text).startswith("Warning: cb had no service, and its business waited up to 20")
    history = " ".join(box(screen(app, 200, 60), "history"))
    assert "cb had no service" in history
    assert "what might have escaped a delayed order" in history
    text = screen(in_view(app, "consensus"), 80, 24)
    assert text.count(" RESULT ") == 1
    assert label(text, "DETAIL").startswith("no violation found, exit code 0")


def test_history_fills_its_last_rows_with_the_start_of_the_warning_that_refers_to_it() -> None:
    steps = '{ at = "11:40", freeze = "b" }, { at = "11:50", pay = "1m USD", from = "b", to = "a" }'
    crash = '{{ kind = "crash", node = "{}", at = "{}", for = "30m" }}'.format
    faults = crash("a", "08:00"), crash("a", "09:00"), crash("cb.desk", "11:30")
    app = ended(day(steps, ", ".join(faults)))
    text = screen(app, 80, 24)
    assert cause(text).startswith("Warning: cb had no service")
    assert box(text, "history")[4] == "result ! cb had no service, and its busi…"
    assert f" {len(app.scene().verdict[0].reasons)} more PgUp " in text  # the cut one counts too
    app.press("page-up")
    assert box(screen(app, 80, 24), "history")[0] == "result ! cb had no service, and its"


@pytest.mark.parametrize("size", [(80, 24), (200, 60)])
def test_tokens_box_names_a_suspended_exchange_once(size: tuple[int, int]) -> None:
    app = paused(day(f'{{ at = "10:00", suspend = "ex" }}, {A_PAYS}'), at(10.5))
    assert box(screen(app, *size), "tokens").count("suspended: ex") == 1


def test_censored_request_is_named_with_its_party_and_time() -> None:
    text = screen(paused(load("ministry-censors-bids", FAST), 9_000_000), 80, 24)
    assert cause(text) == "Ministry of Finance is Byzantine: it keeps out the BID of bank-b."
    assert "6.2 s ! BID of bank-b and 1 more kept out to now" in " ".join(box(text, "history"))


def test_quorum_that_needs_byzantine_votes_is_not_lost() -> None:
    text = screen(paused(load("liars-fool-a-client", FAST), 5_000_000), 80, 24)
    assert tile(text, "quorum") == "UNRELIABLE; needs faulty votes"
    assert tile(text, "speed").startswith("FLOWING")


def test_chart_has_no_unit_in_its_title_and_one_check_is_singular() -> None:
    text = screen(paused(day(B_PAYS, B_DOWN), at(10.75)), 200, 60)
    assert "per second" not in text
    assert " 1 check holds " in text
