"""Currency signs, dates and times as other countries write them."""

import subprocess
import sys
from datetime import date
from pathlib import Path

import pytest

from scenarios.files.formats import Dates, Unclear
from scenarios.files.locales.moments import normalise_local_time
from scenarios.loader import ScenarioErrors
from tests.unit.scenarios.files.local_logs import PAYMENTS, market, read_back

LOCALES = (
    "en_US", "es_CO", "de_DE", "pt_BR", "sv_SE", "en_IN", "ja_JP", "ko_KR", "ar_EG", "ru_RU",
    "id_ID", "fr_FR",
)  # fmt: skip


@pytest.mark.slow
@pytest.mark.parametrize("style", ["short", "medium"])
@pytest.mark.parametrize("locale", LOCALES)
def test_log_of_each_locale_gives_equal_payments_after_at_most_one_round(tmp_path, locale, style):
    assert read_back(tmp_path, locale, style, has_one_column=False) == PAYMENTS
    assert read_back(tmp_path, locale, style, has_one_column=True) == PAYMENTS


def paid(currencies, *cells, header="Amount", title="", **options):
    """The amounts of a log with these cells, and the scenario's warnings."""
    rows = "".join(f"09:30,north,south,{cell}\n" for cell in cells)
    text = f"{title}Time,Sender,Receiver,{header}\n{rows}"
    scenario = market(Path(), currencies.split(), {"file": "log.csv", "text": text, **options})
    return [row.amount for row in scenario.workload[0].rows], " ".join(scenario.warnings or ())


@pytest.mark.parametrize(
    ("currencies", "cell", "options", "amount"),
    [
        ("COP", "$ 150", {}, "150.00 COP"),
        ("EUR MXN", "$150", {}, "150.00 MXN"),
        ("COP USD", "$ 150", {"units": {"amount": "COP"}}, "150.00 COP"),
        ("COP USD", "US$ 150", {}, "150.00 USD"),
        ("COP USD", "$ 150", {"header": "Amount (COP)"}, "150.00 COP"),
        ("COP USD", "$ 150,COP", {"header": "Amount,Currency"}, "150.00 COP"),
        ("COP", "150,$", {"header": "Amount,Currency"}, "150.00 COP"),
        ("COP", "150", {"header": "Amount ($)"}, "150.00 COP"),
        ("COP", "150", {"title": "in $\n"}, "150.00 COP"),
        ("COP", "150 pesos", {}, "150.00 COP"),
        ("BRL USD", "R$ 150", {}, "150.00 BRL"),
        ("GIP", "£150", {}, "150.00 GIP"),
        ("EUR DKK", "150 kr.", {}, "150.00 DKK"),
        ("SEK NOK", "2 m kr", {"units": {"amount": "NOK"}}, "2000000.00 NOK"),
        ("EUR SEK", "150 kr", {"units": {"amount": "EUR ones"}}, "150.00 EUR"),
        ("PEN", "S/ 150", {}, "150.00 PEN"),
        ("ZMW", "K150", {}, "150.00 ZMW"),
        ("MMK", "150 K", {"units": {"amount": "MMK ones"}}, "150.00 MMK"),
    ],
)
def test_sign_means_the_stated_currency_or_the_only_one_that_uses_it(
    currencies, cell, options, amount
):
    assert paid(currencies, cell, **options) == ([amount], "")


@pytest.mark.usefixtures("under_schema_5")
@pytest.mark.parametrize(
    ("currencies", "cell", "options", "usual", "advice"),
    [
        ("COP USD", "$5", {}, "USD", 'units = { amount = "COP" }'),
        ("INR PKR", "Rs 5", {}, "PKR", 'units = { amount = "INR" }'),
        ("COP USD", "5,$", {"header": "Amount,Currency"}, "USD", 'names = { "$" = "COP" }'),
    ],
)
def test_sign_that_fits_two_currencies_keeps_its_usual_one_with_a_warning(
    currencies, cell, options, usual, advice
):
    amounts, warning = paid(currencies, cell, **options)
    assert amounts == [f"5.00 {usual}"]
    assert f"is read as {usual}, but may also mean {currencies[:3]}" in warning
    assert f"add {advice} beside" in warning


@pytest.mark.usefixtures("under_schema_4")
def test_letter_that_is_a_scale_and_a_sign_stays_a_scale_with_a_warning():
    amounts, warning = paid("MMK", "150 K")
    assert amounts == ["150000.00 MMK"]
    assert 'add units = { amount = "MMK ones" } beside' in warning


@pytest.mark.usefixtures("under_schema_5")
def test_dollar_among_bare_pesos_stays_a_dollar_with_a_warning():
    amounts, warning = paid("COP USD", "$5", "7", units={"amount": "COP"})
    assert amounts == ["5.00 USD", "7.00 COP"]
    assert "may also mean COP" in warning


@pytest.mark.parametrize(
    ("currencies", "cell", "title", "message"),
    [
        ("SEK NOK", "5 kr", "", '"kr" may mean NOK or SEK'),
        ("COP MXN", "$5", "", "may mean COP or MXN"),
        ("COP", "US$5", "", "USD is not in genesis.currencies"),
        ("COP", "5", "Amounts in US$\n", "USD is not in genesis.currencies"),
        ("EUR", "$5", "", "USD is not in genesis.currencies"),
    ],
)
def test_sign_of_several_currencies_or_of_none_is_refused(currencies, cell, title, message):
    with pytest.raises(ScenarioErrors, match=message):
        paid(currencies, cell, title=title)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("text", "code", "plain"),
    [
        ("下午2:05", "TWD", "14:05:00"),
        ("2027年3月10日 晚上9:05:07", "TWD", "2027年3月10日 21:05:07"),
        ("凌晨12:07", "TWD", "0:07:00"),
        ("12:07 ص", "EGP", "0:07:00"),
        ("14:05 10/3/27", "VND", "10/3/27 14:05:00"),
        ("14 h 05 min 09 s", "CAD", "14:05:09"),
        ("2:05 μ.μ.", "EUR", "14:05:00"),
        ("14.05", "IDR", None),
        ("9:30 CH", "EUR", None),
    ],
)
def test_time_with_words_is_rewritten_unless_it_may_be_something_else(text, code, plain):
    assert normalise_local_time(text, frozenset([code])) == plain


@pytest.mark.slow
def test_month_of_two_meanings_follows_the_currency_or_is_refused():
    assert Dates((), None, frozenset(["PLN"])).date("10 lip 2027") == date(2027, 7, 10)
    assert Dates((), None).date("10.marras.2027") == date(2027, 11, 10)
    with pytest.raises(Unclear, match="2027-06-10 or 2027-07-10"):
        Dates((), None).date("10 lip 2027")


@pytest.mark.slow
def test_plain_log_is_read_without_importing_babel():
    program = (
        "import sys, chainsim.cli\n"
        "from tests.unit.scenarios.imported_tables import CLEAN, loaded\n"
        "loaded('log', CLEAN['log'][2])\n"
        "print('babel' in sys.modules)"
    )
    assert subprocess.check_output([sys.executable, "-c", program], text=True) == "False\n"


@pytest.mark.parametrize(
    ("currencies", "header", "unit", "amount"),
    [
        ("BRL", "Amount (R$)", "", "5.00 BRL"),
        ("USD BRL", "Valor R$", "", "5.00 BRL"),
        ("BRL USD", "Valor (R$ mil)", "thousand", "5000.00 BRL"),
        ("HKD USD", "Amount (HK$'000)", "", "5000.00 HKD"),
        ("HKD USD", "Amount (HK$'000)", "HKD ones", "5.00 HKD"),
        ("HKD USD", "Amount (US$m)", "", "5000000.00 USD"),
        ("EUR PLN", "Kwota (zł)", "", "5.00 PLN"),
        ("EUR PLN", "Kwota w zł", "", "5.00 PLN"),
        ("USD PEN", "Monto (S/)", "ones", "5.00 PEN"),
        ("ZAR USD", "Amount (USD) (R)", "ones", "5.00 USD"),
        ("USD VES", "Monto Bs.S", "", "5.00 VES"),
        ("USD AED", "Amount د.إ.", "", "5.00 AED"),
    ],
)
def test_sign_in_a_header_gives_the_currency(currencies, header, unit, amount):
    options = {"meanings": {header: "amount"}, "units": {"amount": unit} if unit else {}}
    assert paid(currencies, "5", header=header, **options) == ([amount], "")


def test_sign_with_letters_in_a_title_or_of_an_absent_currency_is_no_us_dollar():
    assert paid("USD BRL", "5", title="R$ million\n")[0] == ["5000000.00 BRL"]
    with pytest.raises(ScenarioErrors, match="HKD is not in genesis"):
        paid("USD", "5", header="Paid HK$", meanings={"Paid HK$": "amount"})
