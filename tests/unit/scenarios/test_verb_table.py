"""A verb that lacks one of its entries fails here, with the name of that entry."""

import inspect
import pkgutil

import pytest

from chainsim.testing.parties.party import Business
from scenarios.verbs import kinds
from scenarios.verbs.spec import OWN_FIELDS, VERB_NAMES
from scenarios.verbs.table import VERBS

MODULES = sorted(module.name for module in pkgutil.iter_modules(kinds.__path__))


@pytest.mark.parametrize("name", sorted({*MODULES, *VERB_NAMES, *VERBS}))
def test_a_verb_has_its_module_its_row_and_its_field(name):
    assert name in MODULES, f"declare `{name}` in scenarios/verbs/kinds/{name}.py"
    assert name in VERBS, f"add `{name}` to the table in scenarios/verbs/table.py"
    assert name in VERB_NAMES, f"add `{name}` to the verbs of Verb in scenarios/verbs/spec.py"


def test_no_two_verbs_give_their_noun_to_one_kind_of_settlement():
    settlements = [kind for verb in VERBS.values() for kind in verb.settlements]
    assert len(settlements) == len(set(settlements)), "leave out `settlements` in the new verb"


def test_verbs_declare_exactly_the_other_fields_of_a_step():
    declared = {field for verb in VERBS.values() for field in verb.fields}
    assert declared == set(OWN_FIELDS), "compare with Verb in scenarios/verbs/spec.py"


@pytest.mark.parametrize("name", VERBS)
def test_a_party_of_the_test_kit_has_a_method_with_the_fields_of_each_verb(name):
    assert name in vars(Business), f"add the method `{name}` to chainsim/testing/parties/party.py"
    parameters = set(inspect.signature(vars(Business)[name]).parameters)
    # The party itself is the one that gives or acts, and the custodian of a move.
    implied = {"from_", "by", "to"} if name == "move" else {"from_", "by"}
    missing = set(VERBS[name].fields) - implied - parameters
    assert not missing, f"`{name}` in chainsim/testing/parties/party.py lacks {sorted(missing)}"
