"""Registers of holders and lists of participants with a column of countries."""

from decimal import Decimal

import iso3166
import pytest
from babel import Locale, localedata
from msgspec.structs import replace

from chainsim.chain.browse.programme import programme_of
from chainsim.chain.state import LedgerState
from nodes.ledger.execution import Ledger
from scenarios.files.locales.country_names import country_code, english_names
from scenarios.files.summary import FileSummary
from scenarios.loader import ScenarioErrors, load_text
from scenarios.market.genesis import cheap_genesis
from scenarios.syntax.toml_writer import to_inline_toml
from tests.cases import sized

MARKET = """
name = "market"
duration = "20s"
validators = 4
[genesis]
include = "market"
"""
BOND = "PIB-5Y-05MAR2024"
REGISTER = "Holder,Custodian,Amount,Country\nOak,bank-a,500,{}\nElm,bank-a,700,{}\n"
LIST = "Bank,Role,Country,Cash\nOak,bank,{},500\nElm,bank,{},700\n"
BOTH_KINDS = pytest.mark.parametrize("table", [REGISTER, LIST], ids=["register", "list"])


def load(text, *settings, schema=6, **options):
    """The genesis with ``text`` as its balances, and all that loading reports."""
    read: list[FileSummary | str] = []
    file = to_inline_toml({"file": "t.csv", "text": text, **options})
    source = f"schema = {schema}{MARKET}balances = {file}\n"
    scenario = load_text(source, overrides=settings, report=read.append)
    return cheap_genesis(scenario), "\n".join(map(str, read))


def countries(text, *settings, **options):
    genesis, _ = load(text, *settings, **options)
    return [party.country for party in genesis.parties if party.id in ("oak", "elm")]


def refusal(text, *settings, **options):
    with pytest.raises(ScenarioErrors) as raised:
        load(text, *settings, **options)
    return str(raised.value)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("text", "code"),
    [
        ("de", "DE"),
        ("DEU", "DE"),
        ("GERMANY", "DE"),
        ("Deutschland", "DE"),
        ("日本", "JP"),
        ("UK", "GB"),
        ("U.S.A.", "US"),
        ("ST", "ST"),
        ("The Netherlands", "NL"),
        ("Cote d'Ivoire", "CI"),
        ("Saint Kitts and Nevis", "KN"),
        ("Korea, Republic of", "KR"),
        ("Niger", "NE"),
        *((text, None) for text in ("EU", "Europe", "SU", "XX", "233", "Foreign", "Dubai", "")),
    ],
)
def test_a_country_is_found_by_its_code_or_name_and_a_region_is_not(text, code):
    assert country_code(text) == code


@pytest.mark.slow
@pytest.mark.parametrize(
    ("code", "texts"),
    [
        ("AO", "AO|ao|AO.|(ao)"),
        ("PK", "Pak|Pak.|PAK.|pak.|P.A.K.|P.K.|Pk.|(PK)|'pk'|PK*"),
        ("MA", "Fas|FAS"),
        ("AT", "Áo|ÁO|A\u0301o|Osterreich"),
        ("NG", "NGA|nga|NGA.|(nga)"),
        ("GB", "U.K.|(U.K.)|the UK|u.k|U. K.|Ujedinjeno Kraljevstvo|Уједињено Краљевство"),
        ("US", "U.S.|Hoa Kỳ|美国|美國"),
        ("VG", "VIRGIN ISLANDS, BRITISH|Virgin Islands (British)"),
        ("KP", "Korea (the Democratic People's Republic of)|Democratic People's Republic of Korea"),
        ("NL", "Netherlands (Kingdom of the)"),
        ("FK", "Falkland Islands (the) [Malvinas]"),
        (None, "Ao|Bi|Nga|S/D|s.d.|N/C|N.R.|S.A.|<NA>|N A|Y|U/C|Sí|SEC|END|Sin"),
        (None, "Nga.|(Ao)|(NA)|#NA|[nr]|N.C.|S.I.|b.d.|D.K.|p.m.|U/K|CAD"),
    ],
)
def test_capitals_are_a_code_accents_decide_a_name_and_a_mark_is_neither(code, texts):
    assert {country_code(text) for text in texts.split("|")} == {code}


@pytest.mark.parametrize("form", ["{}", "{}.", "({})", "{}*"])
def test_every_long_code_in_one_case_finds_its_own_country_with_punctuation(form):
    for country in iso3166.countries:
        if country.alpha2 == "XK":  # ISO 3166 assigns no code to Kosovo
            continue
        for text in (country.alpha3, country.alpha3.lower()):
            assert country_code(form.format(text)) == country.alpha2, text


def test_every_short_name_of_iso_3166_finds_its_own_country():
    for country in iso3166.countries:
        for text in (country.name, country.name.upper()):
            assert country_code(text) == country.alpha2, text


SAMPLE_LOCALES = ["vi", "as", "bo", "bs_Cyrl", "gez", "kk", "mzn", "naq", "tok", "yrl", "zh_Hans"]
"""Most of these have a name that equals or resembles another country's."""


@pytest.mark.slow
@pytest.mark.parametrize("locale", sized(SAMPLE_LOCALES, sorted(localedata.locale_identifiers())))
def test_no_name_in_a_locale_gives_another_country(locale):
    for code, name in Locale.parse(locale).territories.items():
        if code in english_names():
            assert country_code(name) in (code, None), name


@pytest.mark.slow
@BOTH_KINDS
def test_a_mark_and_an_ambiguous_text_are_refused_with_their_rows_and_a_remedy(table):
    text = table.format("Ao", "S/D")
    message = refusal(text)
    assert "t.csv, line 2, column" in message
    assert 'ambiguous country "Ao", which may be Angola (AO) or Austria (AT)' in message
    assert '"S/D" (line 3)' in message
    assert 'names = { Ao = "?", "S/D" = "?" }' in message
    assert countries(text, names={"Ao": "AT", "S/D": "unknown"}) == ["AT", "ZZ"]


def test_every_code_and_english_name_finds_its_own_country():
    assert len(english_names()) == 250  # those of ISO 3166, and Kosovo
    for code, name in english_names().items():
        assert (country_code(code), country_code(name)) == (code, code)


@BOTH_KINDS
@pytest.mark.parametrize("header", ["Country", "Country of Residence", "COUNTRY_CODE"])
def test_each_holder_gets_the_country_of_its_row(table, header):
    assert countries(table.format("Pakistan", "ae").replace("Country", header)) == ["PK", "AE"]


def test_a_register_that_is_half_foreign_shows_half_abroad():
    rows = [("Oak", "PK", 3), ("Elm", "United Arab Emirates", 2), ("Elm", "", 1)]
    text = "".join(f"{name},bank-a,{BOND},{size}00000,{place}\n" for name, place, size in rows)
    genesis, report = load(f"Holder,Custodian,Security,Amount,Country\n{text}")
    held = [row for row in genesis.balances if row.account in ("oak/bonds", "elm/bonds")]
    state = LedgerState.of(Ledger(replace(genesis, balances=tuple(held))))
    tokens = {token.id: token for token in programme_of(state).tokens}
    assert tokens[BOND].abroad_percent == Decimal(50)
    assert "holders by country: PK (1), AE (1)" in report


@pytest.mark.slow
@BOTH_KINDS
def test_a_holder_without_a_country_is_not_taken_to_be_domestic(table):
    text = table.format("", "N/A") + table.splitlines()[1].replace("Oak", "Ash").format("DE")
    assert countries(text) == ["ZZ", "ZZ"]
    assert countries(text, "genesis.country=KE") == ["KE", "ZZ"]
    assert countries(text, defaults={"country": "Kenya"}) == ["KE", "KE"]
    _, report = load(text)
    assert "country is unknown: oak (line 2), elm (line 3)" in report
    assert "ISO 3166" not in report


# Old version: files of earlier schemas must still load without the confirmation.
@pytest.mark.slow
def test_the_code_of_namibia_is_refused_until_it_is_confirmed():
    text = REGISTER.format("NA", "ZA")
    assert '"NA" is read as Namibia' in refusal(text)
    assert countries(text, schema=5) == countries(text, names={"NA": "Namibia"}) == ["NA", "ZA"]
    assert countries(text, 'genesis.currencies=["PKR", "NAD"]') == ["NA", "ZA"]
    assert "warning" not in load(text, names={"NA": "Namibia"})[1]
    assert countries(text, names={"NA": "unknown"}) == ["ZZ", "ZA"]


@BOTH_KINDS
def test_unknown_countries_are_refused_with_their_rows_until_names_translates_them(table):
    text = table.format("Germny", "Dubai")
    message = refusal(text)
    assert "t.csv, line 2, column" in message
    assert 'unknown country "Germny"; did you mean "Germany"?' in message
    assert '"Dubai" (line 3)' in message
    assert countries(text, names={"Germny": "DE", "Dubai": "UAE"}) == ["DE", "AE"]


def test_a_holder_with_two_countries_is_refused_with_both_rows():
    text = REGISTER.format("DE", "AE") + "Oak,bank-a,1,Germany\nOak,bank-a,2,France\n"
    assert 't.csv, line 5, column 4: "oak" has the country FR, but DE on line 2' in refusal(text)


def test_the_country_that_the_scenario_gives_a_party_overrides_that_of_a_row():
    text = "Account,Amount,Country\nexchange-a/cash,5,{}\n"
    genesis, said = load(text.format("PK"))
    assert {party.id: party.country for party in genesis.parties}["exchange-a"] == "AE"
    assert "exchange-a has AE, not PK (line 2)" in said
    assert "override" not in load(text.format("UAE"))[1]


@pytest.mark.parametrize(("code", "read"), [("NA", "NA"), ("UK", "GB"), ("XX", "XX")])
def test_an_exported_country_is_read_as_a_code(code, read):
    text = f"account,owner,asset,partition,amount,country\noak/cash,oak,PKR,free,5,{code}\n"
    assert countries(text, defaults={"custodian": "bank-a"}) == [read]


def test_an_export_loads_although_it_states_the_default_country_of_a_crowd():
    crowd = 'genesis.crowds=[{ id = "s", count = 2, investors = true, custodian = "bank-a" }]'
    text = "account,asset,partition,amount,country\ns/00001,PKR,free,5,PK\n"
    assert "default country: s-00001 (line 2)" in load(text, crowd)[1]


@BOTH_KINDS
@pytest.mark.parametrize(("cell", "code"), [("T.C.", "TC"), ("(DE)", "DE"), ("C.H.E.", "CH")])
def test_a_code_with_punctuation_is_refused_until_it_is_confirmed(table, cell, code):
    text = table.format(cell, cell)
    assert f'"{cell}" (line 2, column' in refusal(text)
    assert f"{english_names()[code]} ({code})" in refusal(text)
    assert countries(text, schema=5) == countries(text, names={cell: code}) == [code, code]
    assert countries(text, names={cell: "TR"}) == ["TR", "TR"]
    assert "is read as" not in load(text, names={cell: code})[1]


def test_a_plain_code_or_a_usual_abbreviation_gets_no_warning():
    assert "is read as" not in load(REGISTER.format("de", "U.S.A."))[1]


def test_the_country_of_an_investor_in_a_crowd_must_be_that_of_the_crowd():
    crowd = 'genesis.crowds=[{ id = "s", count = 2, investors = true, custodian = "bank-a"%s }]'
    text = "Account,Amount,Country\ns/00001,5,DE\n"
    assert "state the country in genesis.crowds" in refusal(text, crowd % "")
    assert "holders by country: DE (1)" in load(text, crowd % ', country = "DE"')[1]


@pytest.mark.slow
@BOTH_KINDS
@pytest.mark.parametrize(
    ("options", "advice"),
    [
        ({"ignore": ["Country"]}, {"meanings": {"Country": "country"}}),
        ({"meanings": {"Country": "ignore"}}, {"meanings": {"Country": "country"}}),
        ({"meanings": {"*": "ignore"}}, {"meanings": {"*": "ignore", "Country": "country"}}),
        ({"where": {"Country": "AE"}}, {"columns": {"country": "Country"}}),
        ({"meanings": {"Country": "only AE"}}, {"columns": {"country": "Country"}}),
    ],
)
def test_an_unread_column_changes_no_country_and_the_advice_reads_it(table, options, advice):
    text = table.format("AE", "AE")
    assert countries(text, **options | {"ignore": ["Country"]}) == ["PK", "PK"]
    _, report = load(text, schema=5, **options)
    assert '"Country" is not read, so all new holders count as domestic' in report
    assert to_inline_toml(advice)[2:-2] in report
    assert countries(text, **options | advice) == ["AE", "AE"]


def test_a_register_under_schema_1_reads_the_column_only_if_an_option_maps_it():
    text = REGISTER.format("AE", "DE")
    assert countries(text, schema=1) == ["PK", "PK"]
    assert 'meanings = { Country = "country" }' in load(text, schema=1)[1]
    assert countries(text, schema=1, meanings={"Country": "country"}) == ["AE", "DE"]


@BOTH_KINDS
def test_a_column_without_cells_changes_no_country(table):
    assert countries(table.format("", "")) == ["PK", "PK"]


def test_countries_that_are_the_only_names_of_a_list_need_confirming():
    text = "Country,Role,Cash\nKenya,bank,5\nGhana,bank,7\n"
    assert 'no column but "Country"' in refusal(text)
    assert {"kenya", "ghana"} <= load(text, schema=5)[0].roles.keys()
    genesis, _ = load(text, meanings={"Country": "name"})
    assert {"kenya", "ghana"} <= genesis.roles.keys()


def test_a_city_state_beside_a_column_of_cities_is_a_country():
    text = "Bank,Role,City,Country\nOak,bank,Singapore,Singapore\nElm,bank,Dubai,UAE\n"
    assert countries(text, 'cities=["singapore", "dubai"]') == ["SG", "AE"]


@pytest.mark.slow
@BOTH_KINDS
def test_a_spreadsheets_error_in_place_of_a_country_keeps_its_row(table):
    assert countries(table.format("#N/A", "DE")) == ["ZZ", "DE"]
    assert countries(table.format("#N/A", "DE"), names={"#N/A": "FR"}) == ["FR", "DE"]
    broken = table.format("#REF!", "DE")
    assert 'names = { "#REF!" = ' in refusal(broken)
    assert countries(broken, names={"#REF!": "unknown"}) == ["ZZ", "DE"]
