"""Finding a table's header, and giving its columns a meaning."""

from pathlib import Path

import pytest

from scenarios.loader import ScenarioErrors
from tests.unit.scenarios.files.answers import followed, refused, total_held
from tests.unit.scenarios.payment_logs import loaded, rows_of
from tests.unit.scenarios.registers import holdings, proposal

PREAMBLE = "Beginn;2026-03-27\nEnde;2026-03-30\nWann;Wer;Wem;Wieviel\n"
PAYMENTS = "10:00;north;south;4,50\n11:00;south;north;3,80\n"


def test_header_below_a_preamble_is_asked_about(tmp_path: Path) -> None:
    with pytest.raises(ScenarioErrors, match=r'Wieviel = "\?"'):
        loaded(tmp_path, PREAMBLE + PAYMENTS)


def test_given_header_selects_the_separator(tmp_path: Path) -> None:
    scenario = loaded(tmp_path, PAYMENTS, 'header = ["time", "from", "to", "amount"]')
    assert [it.from_ for it in rows_of(scenario)] == ["north", "south"]


def test_column_beyond_the_header_can_be_mapped(tmp_path: Path) -> None:
    scenario = loaded(tmp_path, f"time;from;to\n{PAYMENTS}", 'columns = { amount = "column 4" }')
    assert len(rows_of(scenario)) == 2


@pytest.mark.slow
def test_headerless_token_register_keeps_its_first_row(tmp_path: Path) -> None:
    text = f"1,0xaa,{7 * 10**20}\n2,0xbb,{25 * 10**17}\n"
    meanings = {"column 2": "account", "column 3": "amount"}
    scenario, _, steps = followed(
        tmp_path, "balances", text, ', defaults.asset = "PKR"', **meanings
    )
    assert (sorted(holdings(scenario).values()), steps) == ([250, 70000], 1)


def test_column_that_is_given_as_the_amount_replaces_the_one_with_a_known_header() -> None:
    text = "Holder,Shares,Face Value (Rs),Invested (Rs)\nAsh,3,1000,3000\nElm,2,1000,2000"
    assert 'Shares = "?", "Invested (Rs)" = "?"' in str(proposal(refused("balances", text)))
    assert (
        total_held(text, 'FILE.meanings={ Shares = "ignore", "Invested (Rs)" = "amount" }') == 5000
    )


def test_meanings_select_rows_and_name_a_column_without_a_header() -> None:
    text = "Holder,,Status\nAsh,3,open\nElm,2,shut"
    meanings = 'FILE.meanings={ "column 2" = "amount", Status = "only open" }'
    assert total_held(text, meanings, "FILE.defaults.asset=PKR") == 3
    error = refused("balances", text, 'FILE.meanings={ "column 2" = "amount", Status = "amount" }')
    assert 'both "column 2" and "Status" are given as the amount' in str(error)


def test_unknown_header_is_split_at_the_separator_that_all_rows_share(tmp_path: Path) -> None:
    text = "Wann;Wer;Wem;Wieviel\n" + "10:00;Ash, Elm, Oak, Fir;Yew, Box, Bay;4\n" * 2
    with pytest.raises(ScenarioErrors, match=r'Wieviel = "\?"'):
        loaded(tmp_path, text)
