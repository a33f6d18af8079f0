"""The rule for "did you mean", and what an error says in its place."""

import pytest

from scenarios.errors import did_you_mean, typo_hint


@pytest.mark.parametrize(
    ("wrong", "known", "meant"),
    [
        ("countires", ["countries", "country"], "countries"),
        ("duraton", ["duration"], "duration"),
        ("Max Holder", ["max_holders"], "max_holders"),
        ("currency", ["currencies", "country"], "currencies"),
        ("cities", ["city"], "city"),
        ("view_change_time", ["view_change_timeout", "request_timeout"], "view_change_timeout"),
        ("NODE", ["node", "nodes"], "node"),
    ],
)
def test_one_typing_error_gets_a_hint(wrong, known, meant):
    assert did_you_mean(wrong, known) == f'; did you mean "{meant}"?'


@pytest.mark.parametrize(
    ("wrong", "known"),
    [
        ("barred_countries", ["countries"]),
        ("sender", ["from", "node"]),
        ("min_holders", ["max_holders"]),
        ("time", ["timeout"]),
        ("max_holders_per", ["max_holders_per_id"]),
        ("unfreeze", ["freeze"]),
        ("bank-c", ["bank-a", "bank-b"]),
        ("to", ["so"]),
    ],
)
def test_another_word_gets_the_valid_names_instead(wrong, known):
    assert not typo_hint(wrong, known)
    assert did_you_mean(wrong, known) == f"; known: {', '.join(known)}"


def test_a_list_of_many_names_keeps_those_that_contain_the_word():
    names = [*(f"bank-{number}" for number in range(30)), "zeta-pension-fund"]
    assert did_you_mean("pension", names).endswith("zeta-pension-fund and 21 more")
