"""Orders of authorities: what they block, what escapes them, and who waits for a censored one."""

import pytest
from rich.console import Console

import chainsim as api
from chainsim.explore.sweep.worst import worst_lines
from chainsim.report.wording.outcome.verdict import verdict
from chainsim.results.judging import remedy
from chainsim.studies.stress.findings.notes import notes
from chainsim.studies.stress.ranking import Ranking
from tests.unit.cli.printed import brief_words, told

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("without_summary_runs")]

MARKET = """
schema = 6
name = "escape"
duration = "60s"
network.latency = { kind = "constant", value = "20ms" }
consensus.signatures = "fast"
validators = [{ id = "v0" }, { id = "v1" }, { id = "v2" }, { id = "v3" }]
expect.beside = "undisturbed"
expect.refusals = "report"
expect.safety = "ignore"
expect.liveness = "ignore"

[genesis]
include = "none"
currencies = ["USD", "EUR"]
parties = [
  { id = "cb", role = "central-bank" }, { id = "court", role = "licensor" },
  { id = "alder", role = "bank" }, { id = "birch", role = "bank" },
  { id = "cedar", role = "exchange", licence = "LICENSED" },
]
accounts = [
  { id = "alder/a", owner = "alder", balance = ["100.00 EUR"] },
  { id = "birch/a", owner = "birch", balance = ["100.00 USD"] },
  { id = "cedar/a", owner = "cedar" },
]

[[workload]]
kind = "script"
"""


def step(at, sender, tx, body, more=""):
    return f'{{at="{at}", from="{sender}", tx="{tx}", body={{{body}}}{more}}}'


def leg(amount, source="birch", target="cedar"):
    return f'source="{source}/a", target="{target}/a", amount="{amount}"'


def order(tx, body, more=""):
    return step("5s", "court", tx, body, more)


def censor(tx, behaviour="censor", nodes='"v0"'):
    return (
        f'faults=[{{kind="byzantine", nodes=[{nodes}], behaviour="{behaviour}", at="1s", '
        f'transactions=["{tx}"]}}]'
    )


RACING = ", wait=false"
COSIGNED = ', cosigners=["cb"]'
FREEZE = order("FREEZE", 'party="birch", order="o1"')
FREEZE_PART = order("FREEZE", 'account="birch/a", amount="70.00 USD", order="o1"')
SEIZE = order("FORCED_TRANSFER", leg("70.00 USD", target="alder") + ', order="o1"', COSIGNED)
RECOVER = order("KEY_RECOVER", 'party="birch"', COSIGNED + ', expect_code="OK"')
PAY = step("6s", "birch", "TRANSFER", leg("40.00 USD"), RACING)
WAITING_PAY = PAY.replace(RACING, ", wait=true")
QUEUE = PAY.replace("TRANSFER", "PAYMENT_QUEUE")
PROPOSE = step(
    "2s",
    "alder",
    "DVP_PROPOSE",
    f'id="t", counterparty="birch", deadline="20s", '
    f"delivery={{{leg('30.00 EUR', 'alder', 'birch')}}}"
    f", payment={{{leg('40.00 USD', target='alder')}}}",
)
ACCEPT = step("3s", "birch", "DVP_ACCEPT", 'id="t"')
SETTLE = step("6s", "birch", "DVP_SETTLE", 'id="t"', RACING)
MATCH = SETTLE.replace("DVP_SETTLE", "DVP_MATCH")
VETO = censor("FREEZE", "veto", '"v0", "v1"')

RACES = {
    "freeze": ("FREEZE", [FREEZE, PAY]),
    "expected refusal": (
        "FREEZE",
        [FREEZE, PAY.replace(RACING, f'{RACING}, expect_code="E_FROZEN"')],
    ),
    "frozen amount": ("FREEZE", [FREEZE_PART, PAY]),
    "queued payment": ("FREEZE", [FREEZE_PART, QUEUE]),
    "refused trade": ("FREEZE", [PROPOSE, ACCEPT, FREEZE, SETTLE]),
    "cancelled trade": ("FREEZE", [PROPOSE, ACCEPT, FREEZE_PART, SETTLE]),
    "matched trade": ("FREEZE", [PROPOSE, FREEZE_PART, MATCH]),
    "seizure": ("FORCED_TRANSFER", [SEIZE, PAY]),
    "bar": ("PARTY_BAR", [order("PARTY_BAR", 'party="birch", order="o1"'), PAY]),
    "licence": ("LICENCE_SET", [order("LICENCE_SET", 'party="cedar", state="SUSPENDED"'), PAY]),
    "claim": ("CLAIM_REVOKE", [order("CLAIM_REVOKE", 'subject="birch", topic="identity"'), PAY]),
    "pause": ("PAUSE", [order("PAUSE", "", COSIGNED), PAY]),
    "stolen key": ("KEY_RECOVER", [RECOVER, PAY]),
}


@pytest.fixture
def market(tmp_path):
    def write(*steps):
        path = tmp_path / "escape.toml"
        path.write_text(f"{MARKET}steps = [{', '.join(steps)}]\n")
        return path

    return write


@pytest.mark.parametrize("race", RACES)
def test_what_overtakes_a_censored_order_has_escaped_it(market, race):
    tx, steps = RACES[race]
    summary = api.run(market(*steps), [censor(tx)]).summary
    assert summary.figures["value_escaped"] == 40_00
    assert [escape.order.type for escape in summary.money.escapes] == [tx]
    assert not summary.highlights.held_back


@pytest.mark.diagonal
@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
@pytest.mark.parametrize(
    "fault", [VETO, 'faults=[{kind="crash", node="court", at="4s", for="5s"}]']
)
def test_an_escape_is_told_and_breaks_a_bound(market, fault, protocol):
    bound = 'expect.metric=[{name="value_escaped", op="==", value="0.00 USD"}]'
    summary = api.run(market(FREEZE, PAY), [fault, bound, f"consensus.protocol={protocol}"]).summary
    assert "40.00 USD escaped a freeze that court ordered (o1)." in told(summary)
    assert "40.00 USD escaped an authority's order" in verdict(summary)
    assert "escaped 40.00 USD" in brief_words(summary)
    assert summary.order_fates == ("other",)
    assert "metric value_escaped" in [line.name for line in summary.expectations if not line.ok]


def test_a_change_that_lets_value_escape_does_not_count_as_helping(market):
    path = market(FREEZE, PAY)
    harms = [api.run(path, faults).summary.money.total_harm for faults in ([], [censor("FREEZE")])]
    worsened = remedy.judge(*harms).worsened
    assert [(shift.figure, shift.after) for shift in worsened] == [("value_escaped", 40_00)]


def test_a_ranking_by_another_figure_warns_of_an_escape(market):
    rows = api.vary(
        market(FREEZE, PAY), {"faults[0].at": ["1s", "9s"]}, [censor("FREEZE")], jobs=1
    ).rows
    texts = [note.text for note in notes(Ranking("value_held_up", rows))]
    assert "In the worst tested case, 40.00 USD escaped an authority's order." in texts


def test_a_payment_that_only_wins_a_race_for_cash_has_not_escaped(market):
    small_freeze = FREEZE_PART.replace("70.00", "1.00").replace("5s", "2s")
    rival = step("5s", "birch", "PAYMENT_QUEUE", leg("90.00 USD"))
    summary = api.run(market(small_freeze, rival, PAY), [censor("PAYMENT_QUEUE")]).summary
    assert (summary.money.count("extra"), summary.figures["value_escaped"]) == (1, 0)


def test_a_blocked_payment_names_its_order_and_still_counts_as_unsettled(market):
    summary = api.run(market(FREEZE, PAY)).summary
    cause = "was blocked (a transfer): the ledger enforced a freeze that court ordered (o1) |"
    assert cause in told(summary)
    assert "40.00 USD was blocked by a freeze" in verdict(summary)
    assert summary.outcome.tone == "good"
    assert summary.figures["value_unsettled"] == 40_00


def test_a_seizure_is_not_blamed_for_a_payment_that_was_never_covered(market):
    summary = api.run(market(SEIZE, PAY.replace("40.00", "101.00"))).summary
    assert verdict(summary).startswith("101.00 USD failed to settle")


OUTAGE = 'faults=[{kind="crash", nodes=["v0", "v1"], at="4s", for="9s"}]'


@pytest.mark.parametrize("fault", [censor("FREEZE"), OUTAGE])
def test_a_wait_for_the_blocking_order_is_told_and_keeps_the_exit_code(market, fault):
    bound = 'expect.metric=[{name="value_escaped", op="==", value="0.00 USD"}]'
    summary = api.run(market(FREEZE, WAITING_PAY), [fault, bound]).summary
    text = told(summary)
    assert "transfer of birch was made to wait for the freeze that court ordered" in text
    assert "set wait = false on both steps |" in text
    assert summary.money.impacts[0].is_lower_bound("value_escaped")
    assert summary.exit_code == 0


def test_a_fault_that_delays_no_order_leaves_the_figure_exact(market):
    path = market(FREEZE, WAITING_PAY.replace("6s", "5010ms"))
    summary = api.run(path, [OUTAGE.replace("4s", "20s")]).summary
    assert not summary.highlights.held_back
    assert not summary.money.impacts[0].is_lower_bound("value_escaped")


def test_a_step_that_waits_for_a_censored_one_is_told_with_a_remedy_that_works(market):
    path = market(FREEZE.replace("birch", "alder"), WAITING_PAY)
    text = told(api.run(path, [censor("FREEZE")]).summary)
    assert "assumes that birch cooperates: its transfer was held back" in text
    assert "set wait = false in workload[0].steps[0] |" in text
    summary = api.run(path, [censor("FREEZE"), "workload[0].steps[0].wait=false"]).summary
    assert "cooperates" not in told(summary)


@pytest.mark.parametrize("figure", ["value_failed_or_late", "finality_max", "value_escaped"])
def test_a_search_by_any_figure_mentions_an_escape_once(market, tmp_path, figure):
    path = market(FREEZE, PAY)
    path.write_text(path.read_text().replace('expect.beside = "undisturbed"', ""))
    worst = api.sweep(path, worst=figure, seeds=1, jobs=1, shrink=False, out=tmp_path).report.worst
    console = Console(width=100, record=True)
    console.print(*worst_lines(worst, "chainsim", ""))
    assert console.export_text().count("40.00 USD escaped an authority's order") == 1


def test_each_key_recovery_without_a_key_derives_a_new_one(market):
    summary = api.run(market(RECOVER, RECOVER.replace("5s", "7s"))).summary
    assert (summary.exit_code, summary.transactions.failed) == (0, 0)


def test_a_key_recovery_without_a_key_undoes_a_rotation(market):
    theft = step("2s", "birch", "KEY_ROTATE", "", ', cosigners=["birch"], expect_code="OK"')
    summary = api.run(market(theft, RECOVER, PAY)).summary
    assert (summary.exit_code, summary.money.count("on_time")) == (0, 1)


@pytest.mark.parametrize(
    ("steps", "fault", "phrases"),
    [
        (
            [FREEZE, PAY, step("8s", "court", "UNFREEZE", 'party="birch", order="o1"')],
            'faults=[{kind="crash", node="birch", at="4s", for="20s"}]',
            [
                "40.00 USD settled after a freeze that court ordered (o1) had been lifted.",
                "40.00 USD counts as escaped, because the order blocks it without the faults |",
            ],
        ),
        (
            [FREEZE, PAY],
            'faults=[{kind="crash", node="court", at="4s"}]',
            ["freeze was never sent"],
        ),
        (
            [FREEZE_PART, PAY],
            censor("FREEZE"),
            [
                "lost 40.00 USD",
                "censored the freeze reached the ledger after 4.13 s, and was refused |",
            ],
        ),
        (
            [FREEZE, PAY, step("9s", "cedar", "TRANSFER", leg("9.00 USD", "cedar", "alder"))],
            censor("FREEZE", "fake-payment", '"v0", "v1"'),
            ["sent false confirmations,", "49.00 USD settled only because of the faults"],
        ),
    ],
    ids=["lifted", "unsent", "partitions", "faked"],
)
def test_the_summary_says_how_value_escaped(market, steps, fault, phrases):
    text = told(api.run(market(*steps), [fault]).summary)
    assert [phrase for phrase in phrases if phrase not in text] == [], text


def test_a_run_that_cannot_show_an_escape_is_amber(market):
    path = market(order("PARTY_BAR", 'party="birch", order="o1"'), WAITING_PAY)
    summary = api.run(path, [censor("PARTY_BAR")]).summary
    assert (summary.exit_code, summary.outcome.concerns) == (0, ("untested-order",))
    assert "might have escaped" in brief_words(summary)
    assert any("unverified or barred" in line.got for line in summary.expectations)


def test_a_failed_seizure_is_not_told_as_lateness(market):
    days = 'calendar={start=2027-03-01, day="24h"}'
    text = told(api.run(market(SEIZE, PAY), [censor("FORCED_TRANSFER"), days]).summary)
    assert "(a seizure)" in text
    assert "none late" in text
    assert " late" not in text.replace("none late", "")
