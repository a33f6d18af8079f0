"""The summary's rows, a run's files and the ways to browse a chain, for the page on outputs."""

import ast
import inspect
from collections.abc import Callable, Iterator
from functools import partial
from types import ModuleType

from chainsim.api.browsing import RunChain
from chainsim.chain.browse import values
from chainsim.report.wording.summary import rows, settings_rows, validator_rows
from chainsim.results.storage import run_folder
from scenarios.syntax.descriptions import as_text
from tests.docs.fields import table
from tests.docs.listed_values import docstring_below, listing, literal

COMPUTED_LABELS = ("failed", "late", "open", "CONTRACT")
"""The labels of rows that come from the totals' headings or a contract's name, not a literal."""


def _labels(module: ModuleType) -> Iterator[str]:
    """The literal labels of the rows that a module makes."""
    for node in ast.walk(ast.parse(inspect.getsource(module))):
        match node:
            case ast.Call(func=ast.Name(id="Row"), args=[label, *_]):
                for part in ast.walk(label):
                    if isinstance(part, ast.Constant) and isinstance(part.value, str):
                        yield part.value


def summary_rows() -> str:
    labels = {*_labels(rows), *_labels(validator_rows), *_labels(settings_rows), *COMPUTED_LABELS}
    return listing("row", rows.__doc__ or "", labels)


def run_files() -> str:
    """Each constant that names a file or folder of a run, with its docstring."""
    files = []
    for name, value in vars(run_folder).items():
        if name.isupper() and isinstance(value, str) and not value.startswith("@"):
            files.append((f"`{value}`", as_text(docstring_below(run_folder, name))))
    return table(("file", "content"), files)


def show_names() -> str:
    """The list of names in the docstring of ``Chain.find``."""
    _, names = (inspect.getdoc(RunChain.find) or "").split("\n\n")
    return names.replace("``", "`") + "\n"


def chain_methods() -> str:
    """The public members of ``run.chain``, each with the first paragraph of its docstring."""
    members = []
    for name, member in inspect.getmembers(RunChain):
        if name.startswith("_"):
            continue
        assert member.__doc__, f"RunChain.{name} needs a docstring"
        call = ""
        if inspect.isfunction(member):
            _, *parameters = inspect.signature(member).parameters
            call = f"({', '.join(parameters)})"
        members.append((f"`.{name}{call}`", as_text(member.__doc__.split("\n\n")[0])))
    return table(("`run.chain`", "result"), members)


GENERATED: dict[str, Callable[[], str]] = {
    "summary-rows": summary_rows,
    "run-files": run_files,
    "show-names": show_names,
    "show-outcomes": partial(literal, "outcome", values, "Outcome"),
    "chain-methods": chain_methods,
}
