"""The endings of settlements, and the reasons that summaries store for them."""

from typing import get_args

import pytest

from chainsim.results.values.money.ending import Ending, Excuse, Failure, refusal, stored_failure


@pytest.mark.parametrize(
    ("reason", "ending"),
    [
        ("E_FUNDS", Ending("refused", "E_FUNDS")),
        ("window-passed", Ending("given-up", "window-passed")),
        ("expired", Ending("expired")),
        ("expired before it was agreed", Ending("expired-unagreed")),
        ("expired before it was agreed: E_FUNDS", Ending("expired-unagreed", "E_FUNDS")),
        ("lapsed: E_FROZEN", Ending("lapsed", "E_FROZEN")),
        ("cancelled by FREEZE", Ending("overruled", "FREEZE")),
        ("missed the offer's close", Ending("missed-offer")),
    ],
)
def test_released_reason_is_written_and_read_as_the_same_ending(reason: str, ending: Ending):
    assert (ending.reason, stored_failure(reason)) == (reason, ending)


def test_every_ending_but_a_settlement_has_a_reason() -> None:
    coded = ("refused", "given-up", "repeat")
    kinds = [kind for kind in (*get_args(Failure), *get_args(Excuse)) if kind not in coded]
    assert [kind for kind in kinds if not Ending(kind).reason] == []
    assert Ending("settled").reason == ""


def test_refusal_of_a_repeat_is_void_and_any_other_is_a_failure() -> None:
    assert (refusal("REPEAT").is_void, refusal("E_DUP").is_void) == (True, False)
