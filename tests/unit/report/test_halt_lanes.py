"""Halts of trading in the report's timeline."""

import pytest
from msgspec.structs import replace

from chainsim.report.wording.summary.halt_lanes import halt_lanes
from chainsim.results.values.acts import Act

SECOND = 1_000_000


def order(verb, second, series="WHEAT", **fields):
    times = {"first_us": second * SECOND, "last_us": second * SECOND}
    fields = {"kind": "ruling", "code": "OK", **times, **fields}
    return Act(type=f"SERIES_{verb}", series=series, **fields)


@pytest.mark.parametrize(
    ("acts", "periods"),
    [
        ([order("HALT", 1), order("RESUME", 2)], [(1, 2)]),
        ([order("HALT", 1), order("HALT", 2), order("RESUME", 3)], [(1, 3)]),
        ([order("HALT", 1), order("HALT", 3), order("RESUME", 2)], [(1, 2), (3, None)]),
        ([order("HALT", 1), order("RESUME", 2, "RICE")], [(1, None)]),
        ([order("HALT", 1, kind="refusal", code="E_ROLE")], []),
        (
            [
                order("HALT", 1, count=9, last_us=3 * SECOND),
                order("RESUME", 2, count=9, last_us=4 * SECOND),
            ],
            [(1, 4)],
        ),
    ],
)
def test_a_halt_lasts_until_its_series_resumes_or_the_run_ends(observed, acts, periods):
    summary = observed.summary
    summary = replace(summary, highlights=replace(summary.highlights, acts=tuple(acts)))
    end_us = summary.service.length_us
    expected = [(start * SECOND, end * SECOND if end else end_us) for start, end in periods]
    assert [span for lane in halt_lanes(summary) for span in lane.halts_us] == expected


@pytest.mark.slow
@pytest.mark.usefixtures("no_figures")
def test_the_report_of_one_day_without_faults_shows_a_halt_and_no_chart_of_the_cap(tmp_path):
    import chainsim
    from chainsim.report.pages.page import page
    from chainsim.report.replay.observed import observe
    from tests.unit.chain.browse.market import day, market

    steps = day(1), {"halt": "NOTE"}, {"resume": "NOTE"}
    run = chainsim.run(market(*steps), out=tmp_path)
    html = page(observe(run.scenario, run.folder))
    assert 'aria-label="NOTE: trading halted, 2' in html
    assert '<span class="halted"' in html
    assert "of the cap of 10,000.00 USD" in html
    assert 'id="figure-cap"' not in html
