"""The table of requests and the figures that follow from it, on traces small enough to check."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from chainsim.results.figures.formulas import FORMULAS
from chainsim.results.values.money.figures import MONEY_FORMULAS
from chainsim.results.values.percentiles import percentile
from chainsim.results.values.spans import Spans
from chainsim.results.values.summary import ClientLine, Finality, Wait
from chainsim.trace.records import (
    Executed,
    Final,
    NodeChanged,
    Offered,
    Reached,
    Refused,
    Signed,
    Submitted,
)
from scenarios.tables.metrics import METRICS, MONEY_FIGURES
from tests.unit.results.blocks import block
from tests.unit.results.traces import UP, final, measured, sent, wanted

SECOND = 1_000_000


def test_every_declared_figure_has_a_formula_and_complete_labels():
    assert sorted((*FORMULAS, *MONEY_FORMULAS)) == sorted(METRICS)
    assert set(MONEY_FORMULAS) == set(MONEY_FIGURES)
    for name, metric in METRICS.items():
        assert metric.is_listed or not (metric.row or metric.has_column or metric.plain), name


@pytest.mark.parametrize(
    ("percent", "expected"), [(0, 1), (1, 1), (50, 50), (51, 51), (99, 99), (100, 100)]
)
def test_percentile_is_the_nearest_rank(percent, expected):
    assert percentile(range(1, 101), percent) == expected
    assert percentile([7], percent) == 7


def test_transactions_are_counted_by_outcome():
    measures = measured(
        Submitted(10, "a", 1, b"1"),
        Submitted(10, "a", 2, b"2"),
        Submitted(10, "b", 1, b"3"),
        Final(30, "a", 1, "OK", 20, b""),
        Final(50, "b", 1, "E_LICENCE", 40, b""),
    )
    done = measures.transactions
    assert (done.submitted, done.final, done.failed, done.open) == (3, 2, 1, 1)
    assert done.by_code == {"E_LICENCE": 1, "OK": 1}
    assert measures.finality == Finality(p50=40, p99=40, max=40)
    assert measured().finality == Finality()


def test_each_client_has_its_longest_wait():
    others = [Offered(500, "b", 1), Submitted(500, "b", 1, b"b1")]
    records = *wanted(0, 10), sent(0, 1), final(100, 1), sent(100, 2), *others, final(900, 2)
    assert measured(*records).clients() == (
        ClientLine(id="a", offered=2, open=0, longest_us=890),
        ClientLine(id="b", offered=1, open=1, longest_us=400),
    )


def test_finality_of_a_queued_request_counts_from_its_due_time():
    """With a window of one request each waits for the one before it."""
    steps = sent(0, 1), final(100, 1), sent(100, 2), final(200, 2), sent(205, 3), final(300, 3)
    measures = measured(*wanted(0, 10, 20), *steps, window=1)
    assert measures.finality == Finality(p50=190, p99=280, max=280, mean=190)
    assert measures.load.waits_us == {
        "request_window": Wait(requests=2, p50=90, max=180),
        "client-cpu": Wait(requests=1, p50=5, max=5),
    }


@pytest.mark.parametrize(
    ("outages", "finalities"),
    [((), (15, 20)), ([(5, 50)], (60, 60)), ([(30, 55)], (35, 40)), ([(55, 58)], (15, 20))],
)
def test_finality_excludes_client_downtime_only_while_the_network_was_up(outages, finalities):
    down = NodeChanged(5, "a", "down"), NodeChanged(50, "a", "up")
    steps = sent(0, 1), *down, sent(50, 2), final(60, 1), final(70, 2)
    measures = measured(*wanted(0, 10), *steps, outages=outages)
    assert (measures.finality.p50, measures.finality.max) == finalities
    assert measures.values["longest_wait"] == 60
    assert measures.load.waits_us == {"client-down": Wait(requests=1, p50=40, max=40)}


def test_a_client_is_down_until_it_first_boots():
    """A client that is crashed at time 0 never boots, so no record says that it went down."""
    measures = measured(*wanted(10), NodeChanged(50, "a", "up"), sent(50, 1), final(60, 1))
    assert (measures.finality.max, measures.values["longest_wait"]) == (10, 50)


def test_request_counts_as_never_sent_only_if_it_was_due_while_the_network_was_up():
    measures = measured(*wanted(10, 30, 70), end_us=100, outages=[(20, 60)])
    requests = measures.tables.requests
    assert [*map(requests.outcome, requests.rows)] == ["never-sent", "open", "never-sent"]
    assert (measures.values["transactions_never_sent"], measures.transactions.open) == (2, 3)
    assert str(measures.figures["finality_p50"]) == "at least 30 us"
    assert str(measures.figures["longest_wait"]) == "at least 90 us"


def test_request_counts_as_never_sent_if_its_client_boots_only_after_the_run_ends():
    measures = measured(*wanted(10), end_us=100, later=[sent(110, 1), final(120, 1)])
    assert measures.values["transactions_never_sent"] == 1


def test_requests_without_a_result_count_for_the_longest_wait_but_not_for_finality():
    measures = measured(
        *wanted(0, 1, 2),
        sent(0, 1),
        Refused(5, "a", 2, 0, "queue-full"),
        sent(6, 2),
        final(9, 2),
        Refused(10, "a", 0, 1, "disk-lost"),
    )
    _, second, third = measures.tables.requests.rows
    assert (second.sent_us, third.number, third.final_us) == (None, 2, 9)
    assert measures.transactions.without_result == {"queue-full": 1, "disk-lost": 1}
    assert measures.finality == Finality(p50=7, p99=7, max=7, mean=7)
    assert (measures.transactions.open, measures.values["longest_wait"]) == (0, 10)


def test_open_requests_count_with_their_wait_so_far_and_make_figures_lower_bounds():
    """Otherwise a network that serves only half of its clients would look fast."""
    served = [record for n in range(1, 51) for record in (sent(n, n), final(n + 10, n))]
    measures = measured(*wanted(*range(1, 101)), *served, end_us=10_000)
    assert measures.finality == Finality(p50=10, p99=9948, max=9949)
    assert measures.finality_over == ("p99", "max")
    nothing_final = measured(UP, *wanted(1), end_us=8)
    assert (nothing_final.finality.p50, nothing_final.finality_over[0]) == (7, "p50")


@pytest.mark.parametrize(("later", "meets"), [((), False), ((130,), True), ((300,), False)])
def test_request_open_at_the_end_meets_a_finality_bound_only_if_it_is_answered_in_time(
    later, meets
):
    records = *wanted(0, 90), sent(0, 1), final(20, 1), sent(90, 2)
    measures = measured(*records, end_us=100, later=[final(at_us, 2) for at_us in later])
    figure = measures.figures["finality_p99"]
    assert (str(figure), figure.meets("<=", 50)) == ("at least 20 us", meets)


def rates(*records, **options):
    load = measured(*records, **options).load
    return load.offered_per_hour, load.sent_per_hour, load.final_per_hour


def test_rates_are_unknown_without_two_requests_at_different_times():
    assert rates(*wanted(5), sent(5, 1), final(9, 1)) == (None, None, None)
    assert rates(*wanted(5, 5)) == (None, None, None)


def test_an_outage_at_the_start_does_not_raise_the_final_rate():
    due = wanted(0, SECOND, 2 * SECOND)
    steps = [step(4 * SECOND, n) for step in (sent, final) for n in (1, 2, 3)]
    assert rates(*due, *steps) == (3600, 1800, 1800)


def test_the_final_rate_includes_the_time_after_the_network_halts():
    """Three of four payments are final within 2 s, and nothing is in the 8 s after that."""
    steps = [step(n * SECOND, n + 1) for n in (0, 1, 2) for step in (sent, final)]
    due = wanted(0, SECOND, 2 * SECOND, 3 * SECOND)
    assert rates(*due, *steps, end_us=10 * SECOND) == (3600, 720, 720)


def test_finality_is_split_into_the_consensus_phases_of_the_batch_of_the_request():
    only = block(1, b"x")
    batch, (request,) = only.batch.digest, only.batch.requests
    measures = measured(
        NodeChanged(0, "exchange-a", "up"),
        Offered(95, "exchange-a", 1),
        Submitted(100, "exchange-a", 1, request.digest),
        Signed(130, "mof", "pre-prepare", 0, 0, 1, batch),
        Reached(150, "mof", "prepared", 0, 1, batch),
        Reached(155, "sbp", "prepared", 0, 1, batch),
        Executed(181, "sbp", 1, b"", b"", b"", batch, 1, False, only),
        Final(231, "exchange-a", 1, "OK", 131, b""),
    )
    assert list(measures.stages_us().values()) == [30, 20, 31, 50]
    requests = measures.tables.requests
    assert [parts for _, parts in requests.parts(requests.rows)] == [(0, 0, 0, 5, 30, 51, 50)]
    assert measured(sent(1, 1)).stages_us() == {}


Steps = st.lists(
    st.tuples(st.sampled_from(["want", "send", "end", "refuse", "down", "up"]), st.integers(0, 9)),
    max_size=60,
)


@pytest.mark.slow
@given(Steps, st.integers(1, 4))
def test_figures_are_consistent_for_any_sequence_of_events(steps, window):
    at_us, tickets, number, done = 0, 0, 0, 0
    records = []
    for what, later_us in steps:
        at_us += later_us
        if what == "want":
            tickets += 1
            records.append(Offered(at_us, "a", tickets))
        elif what == "send" and number < tickets:
            number += 1
            records.append(sent(at_us, number))
        elif what in ("end", "refuse") and done < number:
            done += 1
            lost = Refused(at_us, "a", 0, done, "disk-lost")
            records.append(final(at_us, done) if what == "end" else lost)
        elif what in ("down", "up"):
            records.append(NodeChanged(at_us, "a", what))
    measures = measured(*records, end_us=at_us, window=window, outages=[(at_us // 3, at_us // 2)])
    requests, values = measures.tables.requests, measures.values
    assert len(requests.rows) == tickets
    names = "finality_p50", "finality_p99", "finality_max", "longest_wait"
    times = [values[name] for name in names if name in values]
    assert [0, *times, at_us] == sorted([0, *times, at_us])
    assert values.get("final_rate", 0) <= values.get("offered_rate", 1 << 62)
    for row, parts in requests.parts(requests.rows) if tickets else ():
        assert (min(parts) >= 0, sum(parts)) == (True, requests.wait_us(row))


Points = st.lists(st.integers(0, 40), unique=True).map(sorted)


@pytest.mark.slow
@given(Points, Points, st.integers(0, 45), st.integers(0, 45))
def test_span_intersection_and_length_agree_with_sets_of_microseconds(one, other, start, length):
    pairs = [[*zip(points[::2], points[1::2], strict=False)] for points in (one, other)]
    sets = [{at for span in spans for at in range(*span)} for spans in pairs]
    both, period = Spans(pairs[0]) & Spans(pairs[1]), set(range(start, start + length))
    assert both.within(start, start + length) == len(sets[0] & sets[1] & period)
    assert (start in both) == (start in sets[0] & sets[1])
