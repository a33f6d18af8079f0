"""Predictions agree with the published figures of docs/reference/validation.md."""

from __future__ import annotations

import pytest

from tools.acceptance import published
from tools.acceptance.command import ROOT


@pytest.mark.slow
def test_bft_smart_latencies_on_aws_are_predicted_within_three_percent() -> None:
    predicted = published.bft_smart_ms()
    assert predicted == pytest.approx(published.BFT_SMART_MS, rel=0.03)
    page = (ROOT / "docs/reference/validation.md").read_text(encoding="utf-8")
    for name, ms in predicted.items():
        assert f"| {published.BFT_SMART_MS[name]} ms | {ms:.1f} ms |" in page


@pytest.mark.acceptance
@pytest.mark.parametrize("n", published.THEMIS)
def test_themis_throughput_is_predicted_within_ten_percent(n: int) -> None:
    assert published.themis(n) == pytest.approx(published.THEMIS[n][0], rel=0.1)
