"""Files that could be misread are refused, and each remedy gives the right values."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from scenarios.files.summary import FileSummary
from scenarios.loader import ScenarioErrors, load, load_text
from scenarios.schema import Scenario, selected
from tests.unit.scenarios.registers import BOND, bid_book, holdings, imported, remedy

BASE = 'schema = 2\nname = "t"\nduration = "10s"\nvalidators = 4\n'


def followed(folder: Path, field: str, text: str, mapping: str = "t.csv") -> tuple[Scenario, str]:
    """The scenario and the file's summary after following each remedy; there must be one."""
    for step in range(5):
        try:
            result = imported(folder, field, text, mapping)
        except ScenarioErrors as refusal:
            mapping = remedy(refusal, mapping) or pytest.fail(str(refusal))
        else:
            assert step, "the file was accepted without a question"
            return result
    pytest.fail(f"the remedies go in a circle: {mapping}")


HOLDERS = "fund_name,holder_address,balance\nAlpha,Ta1,10\nAlpha,Tb2,20\nAlpha,Tc3,40\n"


def test_suggested_column_mapping_does_not_merge_different_holders(tmp_path: Path) -> None:
    scenario, _ = followed(tmp_path, "balances", HOLDERS)
    assert sorted(holdings(scenario).values()) == [1000, 2000, 4000]


def test_rows_for_the_same_account_and_asset_are_summed_and_reported(tmp_path: Path) -> None:
    text = "account,amount,note\nbank-a/cash,1,a\nbank-a/cash,2,b\n"
    scenario, summary = imported(tmp_path, "balances", text)
    assert holdings(scenario) == {("bank-a/cash", "PKR"): 300}
    assert "rows added to one balance: bank-a/cash (2 rows)" in summary


def test_amounts_of_different_tokens_are_not_added(tmp_path: Path) -> None:
    text = "account,amount,Symbol\nbank-a/x,100000,AAA\nbank-a/x,200000,BBB\n"
    assert holdings(followed(tmp_path, "balances", text)[0]) == {("bank-a/x", BOND): 10**7}


@pytest.mark.parametrize("owner", ["Member BIC", "Member name"])
def test_new_holder_gets_its_id_from_the_bic_column_and_keeps_its_name(
    tmp_path: Path, owner: str
) -> None:
    text = "Member BIC,Member name,Balance\nNORDFRPP,Crédit Nord,1\nSUEDDEFFXXX,Südbank,2\n"
    mapping = f'{{ file = "t.csv", columns.owner = "{owner}", defaults.role = "dealer" }}'
    parties = imported(tmp_path, "balances", text, mapping)[0].genesis.parties
    assert {it.id: it.name for it in parties} == {
        "nordfrpp": "Crédit Nord",
        "sueddeffxxx": "Südbank",
    }


def test_holders_that_share_a_bic_stay_separate(tmp_path: Path) -> None:
    text = "Holder,BIC,Balance\nAnna,NORDFRPP,1\nBen,NORDFRPP,2\n"
    mapping = '{ file = "t.csv", defaults.role = "dealer", ignore = ["BIC"] }'
    assert len(holdings(imported(tmp_path, "balances", text, mapping)[0])) == 2


FINE = "account,amount\nbank-a/cash,1.125\nbank-b/cash,2.123456789\n"


def test_error_for_too_many_decimals_suggests_rounding_and_not_a_unit_of_millions(
    tmp_path: Path,
) -> None:
    with pytest.raises(ScenarioErrors) as raised:
        imported(tmp_path, "balances", FINE)
    assert "million" not in str(raised.value)
    scenario, summary = followed(tmp_path, "balances", FINE)
    assert sorted(holdings(scenario).values()) == [112, 212]
    assert "rounded amounts of PKR: 2; the total changes by -0.008456789 PKR" in summary
    scenario, _ = imported(tmp_path, "balances", FINE, '{ file = "t.csv", rounding = "half-up" }')
    assert sorted(holdings(scenario).values()) == [113, 212]


def test_error_for_tiny_bids_suggests_a_unit_of_millions_and_not_rounding(tmp_path: Path) -> None:
    scenario, _ = followed(tmp_path, "bids", "Amount,Price\n1.125,98\n1.1,97\n1.2,96")
    assert [it[0] for it in bid_book(scenario)] == [112_500_000, 110_000_000, 120_000_000]


def test_error_for_a_bid_file_without_amounts_says_to_add_them(tmp_path: Path) -> None:
    with pytest.raises(ScenarioErrors, match="no column for amount"):
        imported(tmp_path, "bids", "Kind,Price\nBill,98.5\n")


def closed(folder: Path, text: str, mapping: str = "t.csv") -> list[int]:
    """The days of March that a calendar closes."""
    (folder / "t.csv").write_text(text, encoding="utf-8")
    read: list[FileSummary | str] = []
    settings = [f"genesis.calendar={mapping}"]
    days = load_text(BASE, overrides=settings, folder=folder, report=read.append).genesis.calendar
    return sorted(int(str(day)[-2:]) for day in days or ())


def table(header: str, *cells: str) -> str:
    rows = (f'2021-03-{10 + n},"{cell}"\n' for n, cell in enumerate(cells))
    return f"date,{header}\n{''.join(rows)}"


def events(*lines: str) -> str:
    each = (
        f"BEGIN:VEVENT\nDTSTART;VALUE=DATE:202103{10 + n}\n{line}\nEND:VEVENT\n"
        for n, line in enumerate(lines)
    )
    return f"BEGIN:VCALENDAR\n{''.join(each)}END:VCALENDAR\n"


@pytest.mark.parametrize(
    ("text", "choice", "days"),
    [
        (table("zones", "Main|Isle", "Isle", "Main"), 'zones = "Main"', [10, 12]),
        (table("gilt", "Ost|West", "West", "Ost"), 'gilt = "Ost"', [10, 12]),
        (table("gilt", "", "DE-BY,DE-HE", "DE-BY"), 'gilt = "DE-HE"', [10, 11]),
        (table("State", "All", "Virginia", "West Virginia"), 'State = "Virginia"', [10, 11]),
        (table("States", "National", "All except A1, B2", "B2"), 'States = "B2"', [10, 12]),
        (table("Type", "Public", "Observance", "Public"), 'Type = "Public"', [10, 12]),
        (table("Banks", "x", "", "x"), 'Banks = "x"', [10, 12]),
        (events("SUMMARY:a", "LOCATION:Ost", "LOCATION:West"), 'LOCATION = "West"', [10, 12]),
        (events("LOCATION:A", "LOCATION:B", "LOCATION:C"), 'LOCATION = "A|B"', [10, 11]),
        (events("SUMMARY:a", "SUMMARY:b (BW\\, BY)", "SUMMARY:c (BY)"), 'SUMMARY = "BW"', [10, 11]),
        (events("SUMMARY:a", "X-REGION:Ost", "X-REGION:West"), 'X-REGION = "Ost"', [10, 11]),
    ],
    ids=range(11),
)
def test_calendar_with_holidays_for_only_some_regions_asks_which_rows_apply(
    tmp_path: Path, text: str, choice: str, days: list[int]
) -> None:
    with pytest.raises(ScenarioErrors, match="nothing accounts for") as raised:
        closed(tmp_path, text)
    assert closed(tmp_path, text, f'{{ file = "t.csv", where = {{ {choice} }} }}') == days
    assert closed(tmp_path, text, remedy(raised.value) or "") == [10, 11, 12]


@pytest.mark.parametrize(
    "text",
    [table("Name", "A", "B"), events("LOCATION:A", "LOCATION:A")],
)
def test_calendar_of_one_region_is_read_without_a_question(tmp_path: Path, text: str) -> None:
    assert closed(tmp_path, text) == [10, 11]


def test_all_footnotes_of_a_calendar_are_skipped_by_one_remedy(tmp_path: Path) -> None:
    text = table("Name", "A", "B") + "Fonte: Banco,\n1) A lei 9.504 fixa o dia das eleições,\n"
    with pytest.raises(ScenarioErrors, match=r"skip = \[4, 5\]") as raised:
        closed(tmp_path, text)
    assert closed(tmp_path, text, remedy(raised.value) or "") == [10, 11]


def test_data_file_given_as_a_scenario_is_refused_naming_the_field_it_belongs_in() -> None:
    with pytest.raises(ScenarioErrors, match=r'not a scenario.*genesis.calendar = "days.ics"'):
        load("./days.ics")


MATRIX = 'network.latency = "rtt.csv"\n'


@pytest.mark.parametrize("name", ["São Paulo", "são-paulo"])
def test_selector_names_a_city_in_any_spelling(tmp_path: Path, name: str) -> None:
    (tmp_path / "rtt.csv").write_text("from,to,rtt ms\nSão Paulo,Lima,9\n", encoding="utf-8")
    fault = f'faults = [{{ kind = "crash", node = "city:{name}", at = "1s" }}]\n'
    scenario = load_text(
        BASE + MATRIX + 'cities = ["São Paulo", "Lima"]\n' + fault, folder=tmp_path
    )
    assert selected(scenario, scenario.faults[0].node) == ["v0", "v2"]


def test_validators_without_a_city_get_one_error_with_a_remedy(tmp_path: Path) -> None:
    (tmp_path / "rtt.csv").write_text("from,to,rtt ms\nQuito,Lima,9\n")
    with pytest.raises(
        ScenarioErrors, match=r"without a city.*its cities are Quito, Lima"
    ) as raised:
        load_text(BASE + MATRIX, folder=tmp_path)
    (cities,) = re.findall(r"cities = \[.*?\]", str(raised.value))
    assert load_text(BASE + MATRIX + cities, folder=tmp_path).validators[1].city == "Lima"
