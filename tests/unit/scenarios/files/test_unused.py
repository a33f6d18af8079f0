"""Every column and row of a data file is read, harmless or named in an option."""

import csv
import io
import json
from functools import cache
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

import chainsim
from chainsim.report.wording.outcome.verdict import full_verdict
from scenarios.loader import ScenarioErrors
from tests.cases import sized
from tests.reach import must_reach, reached
from tests.unit.scenarios.imported_tables import CLEAN, LOG, WORD, loaded, meaning
from tests.unit.scenarios.registers import MARKET, holdings, imported, proposal, remedy


def as_csv(rows: list[list[str]]) -> str:
    text = io.StringIO()
    csv.writer(text).writerows(rows)
    return text.getvalue()


@cache
def clean_meaning(kind: str) -> object:
    return meaning(loaded(kind, CLEAN[kind][2]))


PHRASE = st.lists(WORD, min_size=1, max_size=3).map(" ".join)
FIGURE = st.sampled_from(["", "0", "7", "1,500", "2.500", "05.03.2024", "3/4/2021", "12 %"])


@pytest.mark.slow
@must_reach(ignored=sized(3, 8))
@settings(max_examples=sized(10, 25), deadline=None, derandomize=True)
@pytest.mark.parametrize("kind", CLEAN)
@given(data=st.data())
def test_extra_columns_titles_and_notes_are_either_ignored_or_refused(
    kind: str, data: st.DataObject
) -> None:
    rows = [line.split(",") for line in CLEAN[kind][2].splitlines()]
    added = data.draw(st.lists(PHRASE, max_size=2, unique=True))
    for header in added:
        place = data.draw(st.integers(0, len(rows[0])))
        for row in rows:
            row.insert(place, header if row is rows[0] else data.draw(PHRASE | FIGURE))
    for note in data.draw(st.lists(PHRASE, max_size=2)):
        rows.insert(data.draw(st.integers(0, len(rows))), [note])
    # Most further columns are refused with a question, so a title is also tried alone.
    titled = f"{data.draw(PHRASE)}\n{CLEAN[kind][2]}"
    for text in (as_csv(rows), titled):
        try:
            changed = loaded(kind, text)
        except ScenarioErrors:
            continue
        if text.splitlines() != CLEAN[kind][2].splitlines():
            reached("ignored")
        assert meaning(changed) == clean_meaning(kind)


@pytest.mark.slow
@settings(max_examples=sized(15, 40), deadline=None, derandomize=True)
@given(
    name=st.tuples(st.sampled_from(["", "Total ", "Sum ", "Mean ", "Note: ", "* "]), PHRASE),
    amount=st.sampled_from(["500", "70.5", "570.5"]) | st.integers(1, 10**9).map(str),
    place=st.integers(1, 3),
    schema=st.sampled_from([1, 6]),
)
def test_balance_row_with_any_account_name_adds_exactly_its_amount_to_the_total(
    name: tuple[str, str], amount: str, place: int, schema: int
) -> None:
    rows = [line.split(",") for line in CLEAN["balances"][2].splitlines()]
    rows.insert(place, ["".join(name), "bank-a", amount])
    more = [f"schema={schema}", *(['FILE.lines={ 4 = "record" }'] if amount == "570.5" else [])]
    total = sum(holdings(loaded("balances", as_csv(rows), *more)).values())
    assert total == 57_050 + round(100 * float(amount))


# Old version: schema 1 only warns of what later schemas refuse.
@pytest.mark.slow
@pytest.mark.parametrize("kind", CLEAN)
def test_unknown_column_is_refused_but_only_a_warning_under_schema_1(kind: str) -> None:
    cells = ("Zork", "plugh", "xyzzy")
    text = "\n".join(map(",".join, zip(CLEAN[kind][2].splitlines(), cells, strict=True)))
    with pytest.raises(ScenarioErrors, match=r'"Zork": "plugh" \(1\), "xyzzy" \(1\)'):
        loaded(kind, text)
    [warning] = loaded(kind, text, "schema=1").warnings
    assert '"Zork" (plugh, xyzzy)' in warning
    for accepted in (
        loaded(kind, text, 'FILE.ignore=["zork"]'),
        loaded(kind, text.replace("Zork", "Notes")),
    ):
        assert (meaning(accepted), accepted.warnings) == (
            meaning(loaded(kind, CLEAN[kind][2])),
            None,
        )


def test_single_import_error_lists_all_questions_with_sample_values(
    tmp_path: Path,
) -> None:
    text = "Inhaber;Betrag;Filiale\nAsh;1.500;Nord\nElm;2.500;Süd\n"
    with pytest.raises(ScenarioErrors) as refusal:
        imported(tmp_path, "balances", text)
    assert '"Filiale": "Nord" (1), "Süd" (1)' in str(refusal.value)
    scenario, _ = imported(tmp_path, "balances", text, str(remedy(refusal.value)))
    assert sorted(holdings(scenario).values()) == [150_000, 250_000]


@pytest.mark.slow
def test_unread_column_warning_appears_in_the_notes_summary_and_stored_run(
    tmp_path: Path,
) -> None:
    rows = "Time,Sender,Receiver,Amount,Status\n09:30,bank-a,bank-b,1,Declined\n"
    settings = {"schema": 1, "workload[1].rows": {"file": "t.csv", "text": rows}}
    with pytest.warns(UserWarning, match="Declined"):
        run = chainsim.run(MARKET + LOG, settings, out=tmp_path)
    stored = json.loads((run.folder / "summary.json").read_bytes())
    assert stored["warnings"] == list(run.warnings)
    assert (
        'warning: t.csv: these unread columns may change what the rows mean: "Status"'
        in full_verdict(run.summary)
    )
    assert chainsim.open_run(run.folder).verdict == run.verdict


HOLDERS = "Holder,Custodian,Amount\nAsh,bank-a,100\nElm,bank-a,5\n"


@pytest.mark.parametrize("schema", [1, 6])
@pytest.mark.parametrize(
    ("text", "option", "outcome"),
    [
        (HOLDERS + "Total,,105", "", 105),
        (HOLDERS + "Total,-,105\nOak,bank-a,7\nSubtotal,,7\nGrand total,,112", "", 112),
        (HOLDERS + "Oak,bank-b,7\nFir,bank-a,1\nTotal bank-a,,106", "", 113),
        (HOLDERS + "Total,,105", "skip=[3]", 100),
        (HOLDERS + "Total,bank-a,9", "", 114),
        (HOLDERS + "Total,bank-a,105", "", "also a complete row"),
        (HOLDERS + "Total,,9000", "", r"is 9,000 where its rows add up to 105, .* \+8,895"),
        (HOLDERS + "Total,,5", "", "a difference of -100"),
        (HOLDERS.replace("100", '"2,500.00 CR"'), "", "crores or a credit"),
        (HOLDERS.replace("100", "2500.00 Cr"), "units.amount=ones", 2505),
        (HOLDERS.replace("100", "1.5 crore"), "", 15_000_005),
        ('Account,Note,Amount\nbank-a/cash,05.03.2024,"1,500"', "", "thousands or decimals"),
        ("Account,Amount,Zork\nbank-a/cash,1,Euro", "", "may be the currency"),
        ("Account,Shares\nbank-a/x,1", "columns.amount=Shares", "amount of securities"),
        ("Account,Amount,Grade\nbank-a/x,1,A+\nbank-a/x,2,A-\nbank-a/x,4,a", "where.Grade=A +", 1),
        ("Account,Amount,Grade\nbank-a/x,1,A+\nbank-a/x,2,A-\nbank-a/x,4,a", "where.Grade=A|A-", 6),
        (HOLDERS, "measured=one-way", "the option measured has no effect"),
        (HOLDERS, 'ignore=["Amont"]', 'unknown column "Amont"'),
        (HOLDERS, "skip=[40]", "beyond the last"),
    ],
)  # fmt: skip
def test_balance_file_gives_the_same_total_or_error_under_both_schema_versions(
    text: str, option: str, outcome: int | str, schema: int
) -> None:
    more = [f"schema={schema}", *([f"FILE.{option}"] if option else [])]
    if isinstance(outcome, int):
        assert sum(holdings(loaded("balances", text, *more)).values()) == 100 * outcome
    else:
        with pytest.raises(ScenarioErrors, match=outcome):
            loaded("balances", text, *more)


@pytest.mark.parametrize(
    ("kind", "text", "option"),
    [
        ("pairs", "src,dst,mean\nOslo,Rome,4", 'measured = "?"'),
        ("pairs", "# measured by us, from\nsrc,dst,rtt\nA,B,4", 'src = "?", dst = "?"'),
        ("calendar", "Feiertag,Tag\nOne,3/4/2021\nTwo,5/4/2021", 'dates = "?"'),
        ("log", "Date,From,To,Amount\n3/4/2021,bank-a,bank-b,1", 'dates = "?"'),
        ("balances", f"Address,Balance\n0xab,{10**36}", 'implied_decimals = "?"'),
    ],
)
def test_first_import_error_already_asks_for_the_needed_option(
    kind: str, text: str, option: str
) -> None:
    with pytest.raises(ScenarioErrors) as refusal:
        loaded(kind, text)
    assert option in str(proposal(refusal.value))


@pytest.mark.slow
@pytest.mark.parametrize("kind", sized(["balances", "calendar", "square"], CLEAN))
@pytest.mark.parametrize("unit", ["1", "in ("])
def test_huge_cell_anywhere_is_ignored_or_refused_briefly(kind: str, unit: str) -> None:
    clean = [it.split(",") for it in CLEAN[kind][2].splitlines()]
    huge = unit * (120_000 // len(unit)) + "!"
    variants = [[[huge], *clean], [*clean, [huge]]]
    for line, column in ((line, n) for line in (0, 1) for n in range(len(clean[0]))):
        variants.append([list(it) for it in clean])
        variants[-1][line][column] = huge
    messages = []
    for rows in variants:
        try:
            loaded(kind, as_csv(rows))
        except ScenarioErrors as refusal:
            messages.append(str(refusal))
    assert 0 < max(map(len, messages)) < 10_000
