"""Predictions agree with the published figures of docs/reference/measurements.md."""

import pytest

from tests.cases import sized
from tools.acceptance import published, testbed
from tools.acceptance.command import ROOT

pytestmark = pytest.mark.slow

PAGES = ("docs/reference/measurements.md", "docs/internals/validation.md")
PAGE = "".join((ROOT / page).read_text(encoding="utf-8") for page in PAGES)


def test_bft_smart_latencies_on_aws_are_predicted_within_three_percent() -> None:
    predicted = published.bft_smart_ms()
    assert predicted == pytest.approx(published.BFT_SMART_MS, rel=0.03)
    for name, ms in predicted.items():
        assert f"| {published.BFT_SMART_MS[name]} ms | {ms:.1f} ms |" in PAGE


@pytest.mark.parametrize(
    ("system", "sites"), sized([("etcd", "abc"), ("bft-smart", "abcd")], testbed.LATENCIES_MS)
)
def test_testbed_latencies_are_predicted_as_the_page_states(system: str, sites: str) -> None:
    measured, predicted = testbed.LATENCIES_MS[system, sites], testbed.latencies_ms(system, sites)
    assert predicted == pytest.approx(measured, rel=0.03 if system == "etcd" else 0.1)
    cells = (", ".join(f"{ms:.0f}" for ms in each) for each in (measured, predicted))
    assert f"| {' | '.join(cells)} |" in PAGE


@pytest.mark.acceptance
@pytest.mark.parametrize("case", testbed.RECOVERIES_S, ids="-".join)
def test_testbed_recovery_times_are_predicted_as_the_page_states(case) -> None:
    assert f"| {testbed.RECOVERIES_S[case]} s | {testbed.median_recovery_s(*case):.2f} s |" in PAGE


@pytest.mark.acceptance
@pytest.mark.parametrize("n", published.THEMIS)
def test_themis_throughput_is_predicted_within_ten_percent(n: int) -> None:
    assert published.themis(n) == pytest.approx(published.THEMIS[n][0], rel=0.1)
