"""A table that is made from a list in a docstring is complete."""

import pytest

from tests.docs.listed_terms import key_table, prose, terms

LISTED = """The figures of a block.

    - ``height``, ``view``: two numbers: the first
      counts blocks.
    - ``hash``: a digest.

    A closing remark.
    """


def test_an_item_may_have_several_names_and_lines() -> None:
    assert terms(LISTED, ["view", "hash"]) == [
        ("`height`, `view`", "two numbers: the first counts blocks."),
        ("`hash`", "a digest."),
    ]


def test_prose_has_one_line_for_each_item_and_paragraph_from_its_start() -> None:
    assert prose(LISTED, start="- ``height``").splitlines() == [
        "- `height`, `view`: two numbers: the first counts blocks.",
        "- `hash`: a digest.",
        "",
        "A closing remark.",
    ]


def partly_described(cells):
    """- ``height``: the height of the last block."""
    cells["epoch"] = {"height": 1, "view": 0}
    yield "round", cells["read"]


def test_a_function_that_writes_keys_without_a_description_cannot_be_listed() -> None:
    with pytest.raises(AssertionError, match=r"\['epoch', 'round', 'view'\]"):
        key_table("field", partly_described)
