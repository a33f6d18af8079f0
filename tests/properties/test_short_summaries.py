"""The short summary of a generated market fits 80x24, and shows or counts all that went wrong."""

import re

import pytest

import chainsim
from chainsim.report.wording.outcome.recovery import interruptions
from chainsim.report.wording.settlements import money as wording
from chainsim.report.wording.story.result_line import result_line
from chainsim.results.values.service.periods import LONG_OUTAGE_US
from chainsim.support.text.quantities import long_duration
from chainsim.support.text.scales import spoken
from tests.cases import sized
from tests.properties.site_relations import load
from tests.properties.sites import site_market
from tests.unit.cli.printed import brief, fits_one_screen

pytestmark = pytest.mark.slow

LIMITS = [{"name": "longest_recovery", "op": "<=", "value": "1s"}]
LANE = re.compile(r"^  (\S.*?) +[=X~.?]{10,}  (.*(?:\n {18,}.*)*)", re.MULTILINE)


def strict_market(seed):
    """A market with a limit, whose verbs must all succeed, so that many runs miss something."""
    market = site_market(seed, has_verbs=seed % 3 == 1)
    market["expect"]["metric"] = LIMITS
    for step in market.get("steps", ()):
        del step["expect_code"]
    return market


def counted(text, noun):
    return sum(map(int, re.findall(rf"(\d+) more {noun}", text)))


def check_faults(summary, text):
    """Each fault has a lane with its start, or is counted; one without effect has a warning."""
    remarks = [" ".join(remark.split()) for _, remark in LANE.findall(text)]
    starts = {summary.clock.time(fault.from_us) for fault in summary.effective_faults}
    untold = [start for start in starts if not any(start in remark for remark in remarks)]
    # A lane with over two periods gives only the first start, and the number of the periods.
    repeats = sum(int(count) - 1 for count in re.findall(r"(\d+) times within", " ".join(remarks)))
    assert len(untold) <= counted(text, "fault") + repeats
    if "idle-faults" in summary.outcome.concerns:
        assert "did nothing" in " ".join(text.split()) or counted(text, "warning")


def check_service(summary, text):
    """The lane of the service has the length of all outages, even after a fork."""
    if outages := interruptions(summary):
        length = long_duration(sum(outage.length_us for outage in outages))
        remark = " ".join(dict(LANE.findall(text))["service"].split())
        assert re.search(rf", down for (at least )?{length}( while closed| \(.*\))?(;|$)", remark)
        longest = max(outages, key=lambda outage: outage.length_us)
        if outages[1:] and longest.length_us >= LONG_OUTAGE_US:
            assert remark.endswith(f", from {summary.clock.time(longest.from_us)}")
        uptime, window = re.match(r"uptime (\S+) % of (.*) open,", remark).groups()
        open_us = summary.service.counted_us(0, summary.service.length_us)
        down_us = sum(summary.service.counted_us(it.from_us, it.until_us) for it in outages)
        assert window == long_duration(open_us)
        assert float(uptime) == pytest.approx(100 * (1 - down_us / open_us), abs=0.02)


def check_standbys(summary, words):
    for move in (summary.highlights.moves or ())[:3]:
        pattern = rf"switches: [^.]*?{summary.clock.time(move.at_us)}"
        assert re.search(pattern, words)


def check_opening(words):
    """An amount with which the summary opens is that of its row."""
    opening, _, rows = words.partition(" blocks ")
    for verb, label in (("failed to settle", "failed"), ("settled .*?late", "late")):
        told = re.search(rf"([\d,.]+ EUR)(?: and [^(]*?)? {verb}", opening)
        shown = re.search(rf" {label} ([\d,.]+ EUR)", rows)
        if told and shown and "default" not in words:
            assert told[1] == shown[1]


def check_expectations(summary, words):
    missed = [line for line in summary.expectations if not line.is_met]
    steps = [line for line in missed if line.step]
    shown = [line for line in steps if f" {line.step.source.split(', ')[-1]} " in words]
    assert len(shown) + counted(words, "step") == len(steps)
    limits = [line for line in missed if not line.step]
    shown = [line for line in limits if f"{line.title}: wanted {line.shown.wanted}" in words]
    assert len(shown) + counted(words, "expectation") == len(limits)


def check_amounts(summary, words):
    money, amounts = summary.money, []
    for column in ("failed", "late"):
        totals = [it for it in money.totals if it.part(column)]
        # A row names two assets, and counts the others.
        if totals:
            parts = [(it.part(column), it.asset) for it in totals]
            named = [wording.value(money, *part, is_exact=False) for part in parts]
            amounts.append(rf" {column} ({'|'.join(map(re.escape, named))})")
            if money.is_compared and summary.effective_faults and not money.has_offsets(column):
                is_caused = any(it.caused(column) for it in totals)
                share = (
                    "due to the faults|of it (because|only)" if is_caused else "but not|and later"
                )
                amounts[-1] += rf"[^()]*\(\d+ settlements?\), [^()]*?({share})"
    if money.count("extra") and not money.escapes:
        amounts.append(r" extra [^()]*? settled only because of the faults")
    if money.escapes:
        amounts.append(rf" escaped {re.escape(wording.escaped_value(money))}")
    for firm in summary.highlights.custody or ():
        if firm.is_stranded:
            first = firm.holdings[0]
            worth = spoken(first.amount, first.asset, first.unit, money.details.decimals)
            amounts.append(rf" stranded (on branch \w, )?{re.escape(worth)}")
    assert sum(not re.search(row, words) for row in amounts) <= counted(words, "amount")


def check_claims(run, words):
    """Only rows with a due time can be late, and a verdict that isn't good has a reason."""
    summary, table = run.summary, run.settlements
    rows = zip(table["kind"], table["outcome"], table["due_us"], strict=True)
    settled = [
        (outcome, due_us)
        for kind, outcome, due_us in rows
        if outcome in ("on-time", "late") and kind != "refund"
    ]
    said = re.search(r" settled ([\d,]+) of [\d,]+ settled(?:, ([\d,]+|none) late)?", words)
    assert (int(said[1].replace(",", "")) if said else 0) == len(settled)
    dated = [outcome for outcome, due_us in settled if due_us is not None]
    late = f"{dated.count('late'):,}" if "late" in dated else "none"
    assert (said and said[2]) == (late if dated else None)
    if len(dated) < len(settled):
        assert re.search("no deadline, (their )?longest delay", words)
        assert "were on time" not in words
    if summary.outcome.tone != "good" and not summary.fork:
        assert re.search(
            r"(found, but|fails:|VIOLATED:|expects:|ignores:) \w", result_line(summary)
        )


@pytest.mark.usefixtures("shared_runs")
@pytest.mark.filterwarnings("ignore:idle time on unreliable links")
@pytest.mark.parametrize("seed", sized((2,), range(40)))
def test_market_without_business_days_calls_only_payments_with_a_deadline_on_time(seed):
    market = site_market(seed)
    del market["calendar"]["hours"]
    market["workload"] = [{**market["workload"][1], "start": "9h", "stop": "12h"}]
    market["faults"] = [each for each in market["faults"] if "when" not in each]
    run = chainsim.run(load(market))
    check_claims(run, " ".join(brief(run.summary, run.scenario).split()))


@pytest.mark.usefixtures("shared_runs")
@pytest.mark.filterwarnings("ignore:idle time on unreliable links")
@pytest.mark.filterwarnings("ignore:.*sells the bill at face value")
@pytest.mark.parametrize("seed", sized((5, 19), range(100)))
def test_short_summary_fits_and_shows_or_counts_all_that_went_wrong(seed):
    run = chainsim.run(load(strict_market(seed)))
    summary, text = run.summary, brief(run.summary, run.scenario, encoding="ascii")
    words = " ".join(text.split())
    check_faults(summary, text)
    check_service(summary, text)
    check_standbys(summary, words)
    check_opening(words)
    check_expectations(summary, words)
    check_amounts(summary, words)
    check_claims(run, words)
    if not (summary.fork or summary.outcome.violated or wording.defaulted_phrase(summary.money)):
        assert fits_one_screen(summary, run.scenario), text
        opening = text.split("\n", 1)[1].strip().split("\n  ")[0]
        assert len(re.findall(r"\.(?:\s|$)", opening)) <= 2
