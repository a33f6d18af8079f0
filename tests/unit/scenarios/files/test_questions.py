"""The questions about a refused file, and the trials that collect them."""

import pytest

from scenarios.files import kinds
from scenarios.files.decoding.sheets import Sheet, SheetRow
from scenarios.files.questions import MAX_UNSAMPLED, sampled
from scenarios.loader import ScenarioErrors
from tests.unit.scenarios.files.answers import CUSTODIAN, refused
from tests.unit.scenarios.files.samples import HOLDERS_AND_SUM
from tests.unit.scenarios.registers import imported


# Old version: even schema 1, which only warns of doubts, must refuse this.
@pytest.mark.parametrize("schema", ["schema=1", "schema=6"])
def test_unanswered_option_is_refused_with_its_question(schema: str) -> None:
    error = refused("balances", HOLDERS_AND_SUM, CUSTODIAN, schema, 'FILE.lines={ 4 = "?" }')
    assert "equals the sum of the other rows" in str(error)
    error = refused("bids", "Amount (m),Price\n100,98", schema, 'FILE.decimal="?"')
    assert 'decimal is "." or ","' in str(error)


def test_questions_that_follow_from_a_guess_stand_below_it() -> None:
    message = str(refused("balances", "Wer,Amount\nAsh,1\nElm,2"))
    certain, _, guessed = message.partition('only if the meanings are like { Wer = "account"')
    assert "unknown party" in guessed
    assert "unknown party" not in certain


def test_sample_for_trials_keeps_rare_values_and_empty_cells() -> None:
    rows = [SheetRow(n + 1, (str(n), "usual")) for n in range(MAX_UNSAMPLED + 1)]
    rows[2000:2002] = [SheetRow(2001, ("2000", "rare")), SheetRow(2002, ("", "usual"))]
    sample = sampled(Sheet("", tuple(rows), ",")).rows
    assert len(sample) < len(rows) / 4
    assert {2001, 2002} <= {it.line for it in sample}


@pytest.mark.slow
def test_trials_read_a_sample_of_a_register_and_do_not_question_its_total(tmp_path, monkeypatch):
    sizes, read = [], kinds.KINDS["balances"]

    def counted(sheets, options):
        sizes.append(len(sheets[0].rows))
        return read(sheets, options)

    monkeypatch.setitem(kinds.KINDS, "balances", counted)
    rows = "".join(f"H{n},1\n" for n in range(6000))
    with pytest.raises(ScenarioErrors, match="needs a custodian") as refusal:
        imported(tmp_path, "balances", f"Inhaber,Amount\n{rows}Total,6000")
    assert "may be a total" not in str(refusal.value)
    assert max(sizes[1:]) < 1200
