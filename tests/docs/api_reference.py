"""The functions of the Python API and the tables of their results, from their docstrings."""

import inspect
from collections.abc import Iterator

import chainsim
from scenarios.syntax.descriptions import as_text
from tests.docs.fields import table

FUNCTIONS = (
    "load",
    "run",
    "open_run",
    "vary",
    "stress",
    "attack",
    "sweep",
    "designs",
    "seats",
    "costs",
    "capacity",
)
SMALL = {
    "schema": 6,
    "name": "small",
    "duration": "2s",
    "validators": 4,
    "consensus": {"signatures": "fast"},
    "workload": [{"kind": "transfers", "rate": "1/s", "start": "0s", "stop": "1s"}],
}
"""A table has the same columns in every result, so the cheapest one serves."""


def _description(owner: object, name: str) -> str:
    text = inspect.getattr_static(owner, name).__doc__
    assert text, f"{name} of {owner} needs a docstring"
    return as_text(text)


def functions() -> str:
    """A paragraph for each function, with its parameters."""
    paragraphs = []
    for name in FUNCTIONS:
        function = getattr(chainsim, name)
        assert function.__doc__, f"chainsim.{name} needs a docstring"
        parameters = [
            f"{it.name}=" if it.kind is it.KEYWORD_ONLY else it.name
            for it in inspect.signature(function).parameters.values()
        ]
        paragraphs.append(f"**`{name}({', '.join(parameters)})`** {as_text(function.__doc__)}\n")
    return "\n".join(paragraphs)


def tables() -> str:
    results = chainsim.run(SMALL), chainsim.seats(SMALL), chainsim.costs(SMALL, years=1)
    return table(("table", "content", "columns"), (row for it in results for row in _rows(it)))


def _rows(result: object) -> Iterator[tuple[str, str, str]]:
    """The name, description and columns of each property of a result that is a table."""
    kind = type(result)
    for name in vars(kind):
        if not name.startswith("_") and isinstance(value := getattr(result, name), chainsim.Table):
            columns = ", ".join(f"`{column}`" for column in value)
            yield f"`{kind.__name__}.{name}`", _description(kind, name), columns
