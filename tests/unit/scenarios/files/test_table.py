"""The records below a header: malformed rows, selected rows and further tables."""

from pathlib import Path

import pytest

from scenarios.files.decoding.sheets import FileError
from tests.unit.scenarios.files.readings import (
    MATRIX,
    WITH_LATENCY,
    file_refusal,
    file_summary,
    values_of,
)
from tests.unit.scenarios.files.samples import HEADER
from tests.unit.scenarios.registers import holdings, remedy


@pytest.mark.parametrize(
    ("use", "text", "message"),
    [
        ("balances", "account,amount\na,1,000,000", "line 2, column 2: .* more cells"),
        ("latency", "from,to,ms\nx,y,24,8", "line 2, column 3: .* more cells"),
        ("latency", ",x,y\nx,0,2,5\ny,2,5,0", "line 2, .* more cells"),
        ("balances", 'account,amount,note\na,5,"big\nb,6,x\n', "line 2, column 3: .* closed"),
        ("balances", "account,amount,currency\na,5 USD,PKR", "line 2, column 2: .* USD, .* PKR"),
        ("balances", "in millions\naccount,amount\na,5\nin billions", "line 4: .* unit"),
        ("calendar", "2021-05-13,2021-05-15,Eid", "line 1, column 2: .* header"),
        ("calendar", "2021-02-30\n2021-03-23", "line 1"),
    ],
)
def test_ambiguous_table_is_refused_with_its_line(use: str, text: str, message: str) -> None:
    with pytest.raises(FileError, match=message):
        values_of(use, text)


@pytest.mark.parametrize("value", ["007|008", "7|8", "007|8"])
def test_where_matches_an_id_as_shown_or_as_stored(load, value):
    rows = [[*HEADER, "Branch"], *(["bank-a", n, (n, {"num_format": "000"})] for n in (7, 8, 9))]
    assert sum(holdings(load("balances", rows, f'where.Branch = "{value}"')).values()) == 15_00


@pytest.mark.parametrize("second", [MATRIX, MATRIX.replace("Oslo", "Bern").replace("Rome", "Riga")])
def test_one_suggested_option_skips_all_tables_after_the_first(tmp_path: Path, second: str) -> None:
    text = f"{MATRIX}caption\n\n## Later\n{second}caption\n"
    mapping = remedy(file_refusal(tmp_path, text, WITH_LATENCY % '"t.markdown"'))
    assert mapping == '{ file = "t.markdown", skip = ["5-12"] }'
    assert (
        file_summary(tmp_path, text, WITH_LATENCY % mapping)
        == "read t.markdown (network.latency): 2 rows"
    )
