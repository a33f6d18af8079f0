"""The table of what each schema means."""

import re

import pytest

from nodes.ledger.rules import Rule
from scenarios.tables.meanings import Meanings
from tests.sources import ROOT

FLAGS = [name for name, row in vars(Meanings).items() if isinstance(row, Rule)]
COMPARISON = re.compile(r'\bschema("(, \d)?[)\]])? (([=!]=|[<>]=?) \d|(not )?in [({]\d)')


def meant(document):
    return {name for name in FLAGS if getattr(Meanings.of(document), name)}


def test_released_schemas_keep_their_meanings():
    assert meant({"schema": 1}) == set()
    assert meant({"schema": 2}) == {"strict_files", "own_fault_model"}
    assert meant({"schema": 3}) == meant({"schema": 2}) | {
        *("strict_units", "real_weeks", "calendar_weekend", "bank_holidays", "scripted_rates"),
        *("rules_v5", "market_defaults", "opening_holdings_count"),
    }
    assert meant({"schema": 5}) == meant({"schema": 3}) | {
        *("stated_cities", "strict_weights", "ordered_transfers"),
        *("explicit_amounts", "rules_v8", "unannounced_orders"),
    }


@pytest.mark.parametrize("document", [{}, {"schema": "3"}, {"schema": 99}, {"schema": [3]}])
def test_a_document_without_a_known_schema_has_the_oldest_meanings(document):
    assert meant(document) == set()


@pytest.mark.slow
def test_code_reads_every_meaning_and_compares_no_schema_number():
    files = (
        path for package in ("chainsim", "scenarios") for path in ROOT.glob(f"{package}/**/*.py")
    )
    lines = [line for path in files for line in path.read_text("utf-8").splitlines()]
    assert [line for line in lines if "schema" in line and COMPARISON.search(line)] == []
    read = re.findall(r"(?:[mM]eanings|Meanings\.of\([\w.]+\))\.(\w+)", "\n".join(lines))
    assert set(FLAGS) <= set(read)
