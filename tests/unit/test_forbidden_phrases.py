"""An assertion that a phrase is absent passes for ever once the product words it differently.

So the source must still be able to write each such phrase. If it can't, assert the typed value
behind the phrase, or forbid words that one string of the source spells out.
"""

import re
from functools import cache
from pathlib import Path

import pytest

from tests.sources import PACKAGES, ROOT, SOURCES
from tests.unit.forbidden_phrases import GAP, can_write, forbidden_in, texts_in, words_of

EXCEPTIONS = {
    ("test_commands.py", "under 1/h"): "the slash of a rate is a parameter",
    ("test_compare.py", "final rate"): "a label is its figure's name with spaces",
    ("test_short_summaries.py", "were on time"): "the last words are a parameter",
    ("test_summary_claims.py", "were on time"): "the last words are a parameter",
    ("test_first_screen.py", "(a transfer), because"): "two functions write its halves",
    ("test_brief_timeline.py", "receive Ask"): "Ask is the name of a message's class",
    ("test_named_causes.py", "more cause"): "the noun of the folded rows is a parameter",
    ("test_statements.py", "b Byzantine"): "the footer joins a key and its label",
    ("test_statements.py", "lane of the primary"): "the template chooses the last word",
    ("test_step_roles.py", "Ann to Bob"): "it is the test's own travel data",
    ("test_timeline.py", "receive from a:"): "a is a node of the test",
    ("test_timeline.py", "receive from a':"): "a' is the twin of that node",
}
"""By test file and phrase: why an output could have the phrase, though no string has it."""


def is_phrase(text: str) -> bool:
    """Whether a text has several words. A single one is mostly an id, a code or a value."""
    return sum(bool(re.search("[A-Za-z]", part)) for part in text.split()) > 1


@cache
def texts_of(path: Path) -> list[str]:
    source = path.read_text("utf-8")
    return list(texts_in(source)) if path.suffix == ".py" else [source]


def is_written(phrase: str, sources: dict[Path, str]) -> bool:
    """Whether any source can write a phrase. Parsing is slow, so the text is searched first."""
    words = [word for word in words_of(phrase) if word != GAP]

    def has_most_words(text: str) -> bool:
        return 2 * sum(word in text for word in words) > len(words)

    for is_candidate in (lambda text: phrase.lower() in text, has_most_words):
        for path, source in sources.items():
            if is_candidate(source):
                texts = (text for text in texts_of(path) if has_most_words(text.lower()))
                if any(can_write(text, phrase) for text in texts):
                    return True
    return False


@pytest.mark.slow
def test_the_source_can_write_each_phrase_that_a_test_forbids() -> None:
    templates = [path for package in PACKAGES for path in (ROOT / package).rglob("*.html")]
    sources = {path: path.read_text("utf-8").lower() for path in (*templates, *SOURCES)}
    forbidden = {
        (path.name, phrase)
        for path in (ROOT / "tests").rglob("*.py")
        for phrase in forbidden_in(path.read_text("utf-8"))
        if is_phrase(phrase)
    }
    checked = sorted(forbidden - EXCEPTIONS.keys())
    assert [(name, phrase) for name, phrase in checked if not is_written(phrase, sources)] == []
    assert EXCEPTIONS.keys() - forbidden == set(), "no test forbids these any more"


@pytest.mark.parametrize(
    ("source", "phrases"),
    [
        ('assert "no vote" not in text, "a message"', ["no vote"]),
        ('assert ok and ("no " "vote") not in text', ["no vote"]),
        ('assert f"{node} has " "no vote" not in text', [f"{GAP} has no vote"]),
        ('assert not any("no vote" in line for line in lines)', ["no vote"]),
        ('assert not [line for line in lines if "no vote" in line]', ["no vote"]),
        ('assert all(it not in text for it in ("a b", "c d"))', ["a b", "c d"]),
        ('for it in ("a b", "c d"):\n    assert it not in text', ["a b", "c d"]),
        ('assert not text.startswith("no vote")', ["no vote"]),
        ('assert not re.search("a b|c d", text)', ["a b", "c d"]),
        ('assert "no vote" in text', []),
        ('assert not run("an input").warnings', []),
    ],
)
def test_only_phrases_that_must_be_absent_count_as_forbidden(source, phrases) -> None:
    assert list(forbidden_in(source)) == phrases


@pytest.mark.parametrize(
    ("source", "is_found"),
    [
        ('x = "Then north cast 2 votes."', True),
        ('x = ("north cast "\n"2 votes")', True),
        ('x = (f"{node} cast " f"{count} votes")', True),
        ('x = f"{node} sent {count} votes"', False),
        ('x = f"{node} {verb} {count} votes"', False),
        ('"""north cast 2 votes"""', False),
        ("# north cast 2 votes", False),
    ],
)
def test_a_phrase_is_found_in_strings_but_not_in_docstrings_or_comments(source, is_found) -> None:
    assert any(can_write(text, "north cast 2 votes") for text in texts_in(source)) == is_found
