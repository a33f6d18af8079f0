"""Parses what the user types at the dashboard's ``:`` prompt.

A line holds commands, separated by semicolons. A *verb* is a command that acts on the ledger, such
as ``pay 10 USD from a to b``. It becomes the same ``Verb`` as a step in a scenario file does.
"""

import json
import re
from collections.abc import Container
from itertools import chain
from typing import Any, Final

from chainsim.support.exit_codes import Refused
from nodes.byzantine import BEHAVIOURS
from scenarios.errors import lines_by_group, quoted, typo_hint
from scenarios.faults import FAULTS
from scenarios.faults.membership import VERB_OF
from scenarios.loading.converting.phase import FAMILIES
from scenarios.loading.user_notation.typed_verbs import rewrite_typed_fields
from scenarios.loading.user_notation.verb_amounts import require_clear_price
from scenarios.schema import Scenario
from scenarios.syntax.conversion import Converter
from scenarios.syntax.field_remedies import for_kind
from scenarios.syntax.overrides import parse_value
from scenarios.syntax.typed_line import split_line, unquoted
from scenarios.syntax.united_kingdom import rewrite_uk
from scenarios.tables.configure_spec import Configure
from scenarios.verbs.call_text import call_length
from scenarios.verbs.spec import FIELD_OF_KEY, OWN_FIELDS, Verb, is_text, placeholder_of
from scenarios.verbs.table import BUSINESS, GOVERNANCE, VERBS

_GROUPS: Final = {
    "business": BUSINESS,
    "governance": GOVERNANCE,
    # The kinds in `VERB_OF`, such as add-validator, are listed under their verbs instead.
    "faults": [kind for kind in FAULTS if kind not in VERB_OF],
    "other": ("show", "rate", "heal", "undo", "save", "help", "quit"),
}
COMMANDS: Final = tuple(chain(*_GROUPS.values()))
COMMAND_LIST: Final = tuple(lines_by_group(_GROUPS))
"""The lines of help that list all commands by group."""
SYNONYMS: Final = {
    "licence": "license",
    "reinstate": "license",
    "send": "pay",
    "transfer": "pay",
    "split": "partition",
    "kill": "crash",
}
_VERB_KEYS: Final = ("at", "via", *(field.rstrip("_") for field in OWN_FIELDS))
"""The words that begin a new field of a verb. A field such as ``from_`` is typed as ``from``."""
SETTINGS: Final = Configure.__struct_fields__
"""The words that begin a setting of the verb ``configure``."""
_COMMON_WORDS: Final = ("amount", "order", "queue", "yield")
"""Keys that begin a field only if the verb has that field. Otherwise they are ordinary words, like
"order" in ``pay … reference order 7``."""
_CALL_START: Final = re.compile(r"\s*call[\s=]+(?=[\w(])", re.IGNORECASE)
"""The text before a contract's call that is typed without quotes around it."""


def split_commands(line: str) -> list[str]:
    """The commands of a line, which are separated by semicolons outside quotes and calls."""
    commands = []
    while line := line.lstrip(";"):
        end = 0
        if start := _CALL_START.match(line):
            end = start.end() + call_length(line[start.end() :])
        if line[end:] and line[end] != ";":
            end += len(split_line(line[end:], ";", is_complete=False)[0])
        commands.append(line[:end])
        line = line[end:]
    return commands


def split_words(command: str) -> list[str]:
    """The words of a command. Raises ``ScenarioErrors``.

    A contract's call has Python's syntax. So the parser of scenario files finds its end, and it
    becomes one quoted word, as it is in a file."""
    start = _CALL_START.match(command)
    if start is None:
        return split_line(command)
    text = command[start.end() :]
    # An invalid call is kept whole too, so that it gets the same message as in a file.
    end = call_length(text) or text.rfind(")") + 1 or len(text)
    return ["call", json.dumps(text[:end], ensure_ascii=False), *split_line(text[end:])]


def command_named(word: str) -> str:
    """The usual name of the command that a typed word stands for."""
    return SYNONYMS.get(word.lower(), word.lower())


def unknown_command_error(word: str) -> Refused:
    """The error for an unknown command. Its further lines list the valid ones."""
    hint = for_kind(word, FAULTS) or typo_hint(word, COMMANDS)
    hint = hint or typo_hint(word, [*SYNONYMS, *BEHAVIOURS, *VERB_OF])
    return Refused("\n".join((f"unknown command {quoted(word)}{hint}", *COMMAND_LIST)))


def read_verb(
    kind: str, words: list[str], debts: Container[str] = (), scenario: Scenario | None = None
) -> Verb:
    """Reads the words after a verb, such as ``10 USD from a to=b``. ``debts`` are the series that
    are priced per 100 of face value, and ``scenario`` has the calendar for a time of day. Raises
    ``Refused`` and ``VerbError``."""
    # Each word is a key, or adds to the value of the latest key. The first key is the verb's name,
    # so the example gives {"pay": "10 USD", "from": "a", "to": "b"}.
    field = kind
    table: dict[str, Any] = {kind: ""}
    own = VERBS[kind].fields
    keys = {key for key in _VERB_KEYS if key not in _COMMON_WORDS or FIELD_OF_KEY[key] in own}
    if kind == "configure":
        keys.update(SETTINGS)
    for word in words:
        key, equals, value = word.partition("=")
        if key == "at":
            raise Refused(
                "a verb begins at once, and takes no `at`: state a price with `price` or `for`, or "
                "press Escape and go to a time with g"
            )
        if key in keys or (equals and key and kind == "configure"):
            if key in table:
                raise Refused(f"`{key}` is given twice; put a text with this word in quotes")
            field = key
            table[field] = unquoted(value)
        elif table[field]:
            table[field] += f" {unquoted(word)}"
        elif equals and key in ("", "amount"):  # as in "from = a" and "amount=5"
            table[field] = unquoted(value)
        else:
            table[field] = unquoted(word)
    if kind == "configure":
        table[kind] = _take_settings(table)
    for field, value in table.items():
        if field == "configure":
            continue
        if not (value or placeholder_of(FIELD_OF_KEY[field])):
            table[field] = True  # A field with an empty placeholder, such as ``queue``, is a flag.
        elif not value:
            raise Refused(f"expected one value after `{field}`")
        elif not is_text(FIELD_OF_KEY[field]):
            table[field] = parse_value(value)
    require_clear_price(table, debts)
    if scenario:
        rewrite_typed_fields(table, scenario)
    return verb_from_fields(table)


def _take_settings(table: dict[str, Any]) -> dict[str, Any]:
    """Remove the settings from the typed fields of a ``configure``, and return them as a table."""
    if stray := table["configure"]:
        raise Refused(f"expected settings such as request_timeout=5s, got {quoted(stray)}")
    settings = {}
    for name in [key for key in table if key not in ("configure", *_VERB_KEYS)]:
        text = table.pop(name)
        if name == "leaders" and not text.startswith("["):
            settings[name] = [unquoted(word.strip()) for word in split_line(text, ",")]
        else:
            settings[name] = parse_value(text)
    return settings


def verb_from_fields(table: dict[str, Any]) -> Verb:
    """Converts the fields of a typed verb. Raises ``Refused``."""
    rewrite_uk(table)
    converter = Converter(FAMILIES)
    verb = converter.struct(Verb, table, "")
    if converter.errors:
        raise Refused(str(converter.errors[0]))
    assert isinstance(verb, Verb)
    return verb
