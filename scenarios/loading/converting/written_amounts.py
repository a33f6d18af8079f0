"""Makes errors quote an amount as the user wrote it.

The loader rewrites an amount such as "Rs 5 crore" in plain notation before validating it. The
original texts are noted first, and later put back into messages that end in ``got "…"``.
"""

import re
from collections.abc import Iterator, Mapping
from typing import Any, Final

from msgspec.structs import replace

from scenarios.errors import ScenarioError, join, quoted
from scenarios.files.references import file_fields

_GOT_AMOUNT: Final = re.compile(r'(?<=, got )"-?[0-9.]+ [^"]+"')


def written_texts(document: dict[str, Any]) -> dict[str, str]:
    """The strings of a raw document by path, except where data files will put other values."""
    imported = tuple(path for _, _, path, _ in file_fields(document))
    return {path: text for path, text in _texts(document, "") if not path.startswith(imported)}


def _texts(value: Any, path: str) -> Iterator[tuple[str, str]]:
    if isinstance(value, str):
        yield path, value
    elif isinstance(value, dict):
        for key, entry in value.items():
            yield from _texts(entry, join(path, key))
    elif isinstance(value, list):
        for index, entry in enumerate(value):
            yield from _texts(entry, f"{path}[{index}]")


def with_written_amount(error: ScenarioError, texts: Mapping[str, str]) -> ScenarioError:
    """The error with the text at its path in place of the amount that it "got"."""
    if error.path not in texts:
        return error
    return replace(
        error, message=_GOT_AMOUNT.sub(lambda _: quoted(texts[error.path]), error.message)
    )
