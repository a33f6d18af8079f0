"""The files that ``chainsim new shop.py`` writes: a contract, its scenario and its test.

The file's name also names the module, the contract and its class, so it must be valid for all.
"""

import builtins
import keyword
import re
import sys
from importlib.util import find_spec
from pathlib import Path
from string import Template
from typing import Final

from chainsim._packages import PACKAGES
from chainsim.support.exit_codes import Refused
from scenarios.support.data_files import data_text

MAX_NAME_LENGTH: Final = 40
_TEMPLATE_CLASSES: Final = ("Contract", "Deal", "Hold", "Money", "PartyId", "Table")
_FILE_NAME: Final = re.compile(rf"[A-Za-z][A-Za-z0-9_]{{0,{MAX_NAME_LENGTH - 1}}}\.py")


def contract_files(target: Path) -> dict[Path, str]:
    """The texts of the contract ``target``, its scenario and its test, by path and in this order.
    Raises ``Refused`` if Python could not import a module of that name."""
    _require_importable(target)
    module = target.stem
    templates = {
        target: data_text("new-contract.py.txt"),
        target.with_suffix(".toml"): data_text("new-contract-scenario.toml.txt"),
        target.with_stem(f"test_{module}"): data_text("new-contract-test.py.txt"),
    }
    names = {"module": module, "Class": _class_name(module)}
    return {path: Template(text).substitute(names) for path, text in templates.items()}


def _require_importable(target: Path) -> None:
    module = target.stem
    if not _FILE_NAME.fullmatch(target.name):
        raise Refused(
            f"{target.name} is no name for a contract's module. Begin with a letter, and use at "
            f"most {MAX_NAME_LENGTH} of a-z, 0-9 and _, as in my_shop.py"
        )
    if keyword.iskeyword(module) or _is_other_module(target):
        raise Refused(f"{module} already has a meaning in Python; try my_{module}.py")


def _is_other_module(target: Path) -> bool:
    """Whether an import of this name would find other code, here or on another system."""
    module = target.stem
    if module in (*sys.stdlib_module_names, *PACKAGES):
        return True
    spec = find_spec(module)
    if spec is None or spec.origin is None:  # A mere folder of that name hides no file.
        return False
    # ``python -m`` also searches the current folder, whose modules don't hide one elsewhere.
    return Path(spec.origin).resolve().parent not in (target.parent.resolve(), Path.cwd())


def _class_name(module: str) -> str:
    """``OrderBook`` for ``order_book``, but ``MyMoney`` if the template needs the name itself."""
    name = "".join(word[:1].upper() + word[1:] for word in module.split("_"))
    is_taken = hasattr(builtins, name) or name in _TEMPLATE_CLASSES
    return f"My{name}" if is_taken else name
