"""The options beside a data file are applied and validated."""

from pathlib import Path

import pytest

from tests.unit.scenarios.files.readings import MATRIX, WITH_LATENCY, file_refusal
from tests.unit.scenarios.files.sovereign_market import bid_error, bids

pytestmark = pytest.mark.slow


def test_file_options_resolve_ambiguity_and_are_validated(tmp_path: Path) -> None:
    text = "bid;amount_m;price\n1;1.500;95\n"
    english = '{ file = "bids.csv", decimal = "." }'
    assert bids(tmp_path, text, english) == [(1, 150_000_000, 950_000)]
    assert bids(tmp_path, text, english.replace('"."', '","')) == [(1, 150_000_000_000, 950_000)]
    slip = bid_error(tmp_path, text, '{ file = "bids.csv", decimals = "." }')
    assert slip == 'unknown field; did you mean "decimal"?'
    sheet = bid_error(tmp_path, text, '{ file = "bids.csv", sheet = "Bids" }')
    assert (
        sheet == 'bids.csv: the file has no sheet "Bids"; only workbooks have sheets; '
        "correct or remove that option"
    )


def test_malformed_range_of_lines_is_refused(tmp_path: Path) -> None:
    error = file_refusal(tmp_path, MATRIX, WITH_LATENCY % '{ file = "t.markdown", skip = ["9-3"] }')
    assert 'invalid entry "9-3" in skip' in str(error)
