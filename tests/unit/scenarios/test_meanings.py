"""The flags for the ways in which each schema reads text, and who may ask for the schema."""

import re

import pytest

from nodes.ledger.rules import Rule
from scenarios.tables.meanings import Meanings
from tests.sources import ROOT

FLAGS = {name for name, row in vars(Meanings).items() if isinstance(row, Rule)}
ASKS_FOR_SCHEMA = re.compile(r"\bMeanings\b|\b(scenario|base|loaded)\.schema\b")


def meant(document):
    return {name for name in FLAGS if getattr(Meanings.of(document), name)}


# Old version: each released schema must keep its flags.
def test_released_schemas_keep_their_meanings():
    assert meant({"schema": 1}) == set()
    assert meant({"schema": 2}) == {"strict_files"}
    third = {"strict_files", "strict_units", "calendar_weekend", "bank_holidays"}
    assert meant({"schema": 3}) == third
    assert meant({"schema": 5}) == third | {"strict_weights", "explicit_amounts"}


@pytest.mark.parametrize("document", [{}, {"schema": "3"}, {"schema": 99}, {"schema": [3]}])
def test_a_document_without_a_known_schema_has_the_latest_meanings(document):
    assert meant(document) == FLAGS


@pytest.mark.slow
def test_only_the_loader_and_its_readers_ask_for_the_schema():
    files = (path for name in ("chainsim", "scenarios") for path in ROOT.glob(f"{name}/**/*.py"))
    asking = {path for path in files if ASKS_FOR_SCHEMA.search(path.read_text("utf-8"))}
    folders = {"/".join(path.relative_to(ROOT).parts[:2]) for path in asking}
    assert folders == {"scenarios/loading", "scenarios/files", "scenarios/tables"}
