"""The advice about a file works when it is pasted, and doesn't change what the file says."""

import re
import tomllib
from pathlib import Path

import pytest

from scenarios.files.advice import Advice
from scenarios.files.quantities.money_words import header_scale
from scenarios.loader import ScenarioErrors, load_text
from tests.unit.scenarios.files.local_logs import market
from tests.unit.scenarios.payment_logs import rows_of
from tests.unit.scenarios.registers import MARKET

HEADER = "Reference,Date,Time,Sender,Receiver,Amount,Deadline\n"


def row(time, deadline="", reference="A", day="2027-03-30"):
    return f"{reference},{day},{time},north,south,5,{deadline}\n"


def log(text, currency="SEK", **options):
    options = {"meanings": {"Deadline": "deadline"}} | options
    return market(Path(), [currency], {"file": "log.csv", "text": text, **options})


def refusal(text, currency="SEK", **options):
    with pytest.raises(ScenarioErrors) as caught:
        log(text, currency, **options)
    return str(caught.value)


def settings(message):
    """Each setting that a message advises."""
    advised = re.findall(r", (?:add|set) (.*?) (?:beside the file|in place of)", str(message))
    return [tomllib.loads(f"it = {{ {text} }}")["it"] for text in advised]


def times(scenario):
    return [(row.time, row.deadline) for row in rows_of(scenario)]


@pytest.mark.usefixtures("under_schema_5")
@pytest.mark.parametrize(
    ("text", "options"),
    [
        (HEADER + row("08:15 CET", "11:00"), {}),
        (HEADER.replace("Time", "Time,Zone") + row("08:15,CET", "11:00"), {}),
        (
            HEADER.replace("Time", "Time,Zon") + row("08:15,CET", "11:00"),
            {"meanings": {"Zon": "zone", "Deadline": "deadline"}},
        ),
    ],
)
def test_winter_abbreviation_in_summer_gets_a_warning_whose_advice_keeps_the_times(text, options):
    options |= {"timezone": "Europe/Stockholm"}
    shifted = log(text, **options)
    assert rows_of(shifted)[0].time == "09:15:00"
    (warning,) = shifted.warnings
    assert 'does not keep "CET" on 2027-03-30' in warning
    local = log(text, **options | settings(warning)[-1])
    assert (times(local), local.warnings) == ([("08:15:00", "11:00:00")], None)


@pytest.mark.parametrize("cell", ["08:15 CEST", "06:15 UTC", "07:15+01:00"])
def test_zone_in_force_or_an_offset_gets_no_warning(cell):
    scenario = log(HEADER + row(cell), timezone="Europe/Stockholm")
    assert (times(scenario), scenario.warnings) == ([("08:15:00", None)], None)


@pytest.mark.usefixtures("under_schema_5")
@pytest.mark.slow
def test_shifted_deadline_that_no_setting_repairs_gets_a_remedy_for_the_cells():
    text = HEADER + row("08:15 CET", "2027-03-30 11:00 CET")
    (warning,) = log(text, timezone="Europe/Stockholm").warnings
    assert warning.endswith('write Europe/Stockholm in place of "CET"')
    local = log(text.replace("CET", "Europe/Stockholm"), timezone="Europe/Stockholm")
    assert times(local) == [("08:15:00", "11:00:00")]


@pytest.mark.slow
def test_proposed_zone_is_in_the_country_of_the_currency():
    text = HEADER + row("08:15 CST", day="2027-03-10")
    assert 'timezone = "America/Mexico_City"' in refusal(text, "MXN")


@pytest.mark.usefixtures("under_schema_5")
def test_deadline_before_a_shifted_time_blames_the_zone_and_keeps_the_payment():
    text = HEADER + row("16:30 CST", "17:00")
    message = refusal(text, "MXN", timezone="America/Chicago")
    assert 'does not keep "CST"' in message
    assert settings(message) == [{"timezone": "America/Mexico_City"}]
    assert times(log(text, "MXN", **settings(message)[0])) == [("16:30:00", "17:00:00")]


@pytest.mark.parametrize(
    ("header", "code", "scale"),
    [
        ("Saldo (mnkr)", "SEK", "million"),
        ("Saldo (mdkr)", "SEK", "billion"),
        ("Saldo (tkr)", "DKK", "thousand"),
        ("Saldo (tys. zł)", "PLN", "thousand"),
        ("Saldo (mil millones)", "MXN", "billion"),
        ("Saldo (tkr)", "SEK", "?"),
        ("Saldo (mkr)", "SEK", "?"),
        ("Saldo (tn kr)", "SEK", "?"),
        ("Saldo (mnkr)", "USD", "?"),
    ],
)
def test_scale_of_an_unclear_header_is_proposed_only_if_the_cldr_gives_it(header, code, scale):
    assert header_scale(header, frozenset([code])) == scale


def test_unknown_unit_in_a_header_shows_the_choices_and_no_answer():
    text = "Time,Sender,Receiver,Belopp (mkr)\n09:00,north,south,5\n"
    message = refusal(text, meanings={"Belopp (mkr)": "amount"})
    assert '"thousand", "million", "billion", or "ones"' in message
    assert re.findall(r"amount = (\S+)", message) == ['"?"']


def test_second_advice_on_a_list_includes_the_first_and_the_given_entries():
    advice = Advice({"skip": (3,)})
    first = advice.ending("hidden", {"skip": [7]})
    assert first == ", set skip = [3, 7] in place of the present skip"
    assert advice.ending("repeated", {"skip": [9]}) == (
        ", set skip = [3, 7, 9] in place of the skip advised above"
        " (without that advice: skip = [3, 9])"
    )
    assert advice.ending("hidden", {"skip": [7]}) == first


def test_advice_on_a_currency_keeps_the_stated_scale():
    ending = Advice({"units": {"amount": "million"}}).ending("sign", {"units": {"amount": "COP"}})
    assert settings(ending) == [{"units": {"amount": "million COP"}}]


def test_advice_to_skip_an_invalid_row_includes_the_rows_that_are_skipped():
    text = HEADER + row("09:00") + row("09:30", reference="B") + row("12:00", "11:00", "C")
    assert settings(refusal(text, skip=[2])) == [{"skip": [2, 4]}]
    assert "skip = [2, 5]" in refusal(text + row("never"), skip=[2])


@pytest.mark.usefixtures("under_schema_5")
def test_repeated_rows_can_be_kept_or_left_out_as_advised():
    text = HEADER + row("09:00") * 2
    keeping, leaving = (log(text, **it) for it in settings(log(text).warnings[0]))
    assert (len(rows_of(keeping)), keeping.warnings) == (2, None)
    assert (len(rows_of(leaving)), leaving.warnings) == (1, None)


def test_time_after_the_word_for_at_is_read():
    scenario = log(HEADER + row("09:00", "kl. 11.30"), "NOK")
    assert times(scenario) == [("09:00:00", "11:30:00")]


@pytest.mark.parametrize("second", [row("09:30", "11.30", "B"), row("11.30", "", "B")])
def test_time_with_a_point_is_to_be_corrected_and_not_skipped(monkeypatch, second):
    # That function is slow.
    monkeypatch.setattr("scenarios.files.logs.clock_times.normalise_local_time", lambda *_: None)
    text = HEADER + row("09:00") + second
    message = refusal(text)
    assert "write 11:30 in the cell" in message
    assert "skip" not in message
    assert len(rows_of(log(text, unreadable="skip"))) == 1


@pytest.mark.parametrize("total", ["Summa,,,,,10,", ",,Summa,,,10,"])
def test_labelled_amount_without_a_time_is_offered_as_a_total(total):
    text = HEADER + row("09:00") + row("09:30", reference="B") + total
    assert 'if it is a total: lines = { 4 = "total" }' in refusal(text)
    scenario = log(text, lines={"4": "total"})
    assert (len(rows_of(scenario)), scenario.warnings) == (2, None)


def test_trials_guess_amounts_by_their_sign_and_parties_by_their_shared_names():
    text = "Referens;Tid;Från;Till;Belopp;Senast\n"
    text += "S1;09:00;north;south;1 500,00 kr;11:00\nS2;09:30;south;north;20,00 kr;\n"
    text += "S3;09:40;south;north;30,00 kr;\nSumma;;;;1 550,00 kr;"
    guesses = re.findall(r"meanings are like (.*), which", refusal(text, meanings={}))
    assert guesses == ['{ Tid = "time", "Från" = "from", Till = "to", Belopp = "amount" }']


def test_override_with_undecodable_bytes_is_refused_unless_it_names_a_file():
    with pytest.raises(ScenarioErrors, match=r"--set: .* has bytes that are not UTF-8"):
        load_text(MARKET, overrides=["title=caf\udce9"])
    table = '{ file = "caf\udce9.csv", text = "Account,Amount\\nbank-a/cash,5" }'
    assert load_text(MARKET, overrides=[f"genesis.balances={table}"]).genesis.balances
