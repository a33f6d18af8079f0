"""Derived ids fit the ledger's limit, and stay distinct."""

import re
from itertools import islice, product

import msgspec
import pytest

from nodes.ledger.values.bodies import NewName
from scenarios.tables.genesis_spec import ACCOUNT_ID
from scenarios.values.derived_ids import MAX_ID_LENGTH, account_id, fitted_id, opening_ids

pytestmark = pytest.mark.slow


def assert_valid(id_):
    assert msgspec.convert(id_, NewName) == id_
    assert re.fullmatch(ACCOUNT_ID, id_)


def test_an_id_that_fits_stays_as_it_is_and_a_longer_one_does_not_fit_the_ledger():
    assert account_id("x" * 59, "cash") == "x" * 59 + "/cash"
    assert list(islice(opening_ids("ida", "north", "north"), 2)) == ["ida/north", "ida/north-2"]
    with pytest.raises(msgspec.ValidationError):
        msgspec.convert("x" * (MAX_ID_LENGTH + 1), NewName)


def test_a_shortened_id_never_changes_because_stored_scenarios_may_name_it():
    assert account_id("x" * 60, "cash") == "x" * 50 + "-ilzns4zv/cash"


def test_names_that_differ_only_at_their_ends_get_different_valid_ids():
    names = [f"{'a-' * count}{end}" for count in range(24, 31) for end in range(1000)]
    ids = [fitted_id(name, suffix) for name in names for suffix in ("/cash", "/" + "b" * 60)]
    assert len(set(ids)) == len(ids)
    for id_ in ids:
        assert_valid(id_)


def test_the_ids_of_new_accounts_are_valid_and_distinct_for_all_lengths_of_names():
    for owners, openers in product(range(1, 65), (1, 30, 55, 56, 64)):
        owner, opener = "a" * owners, "b" * openers
        ids = list(islice(opening_ids(owner, opener, opener), 12))
        assert len(set(ids)) == len(ids)
        assert bool(ids) == (owners <= 62 or openers <= 55)
        for id_ in ids:
            assert_valid(id_)
            assert id_.startswith((f"{owner}/", f"{opener}/"))
