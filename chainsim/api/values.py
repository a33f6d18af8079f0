"""Converts the Python values that users pass to the API into those of scenario files (TOML).

For example, the settings ``{"network.loss": 0.05}`` become ``("network.loss=0.05",)``, as for
``--set``. A DataFrame stands for a data file: its ``file`` is the placeholder ``FRAME``, and its
``text`` is the frame as CSV. ``path`` is always the dotted name of a setting, for error messages.
"""

import datetime
import os
from collections import UserString
from collections.abc import Iterable, Iterator, Mapping
from decimal import Decimal
from numbers import Integral, Real
from pathlib import Path
from typing import Any

import msgspec

from chainsim.support.exit_codes import Refused
from scenarios.errors import join
from scenarios.files.references import FRAME
from scenarios.syntax.toml_writer import to_document, to_inline_toml

type Settings = Mapping[str, object] | Iterable[str]
"""Overrides, as ``{"network.loss": 0.05}`` or as ``["network.loss=0.05"]``."""


def settings_as_overrides(settings: Settings) -> tuple[str, ...]:
    """The settings as arguments of ``--set``. Raises ``Refused``."""
    if isinstance(settings, Mapping):
        return tuple(f"{path}={as_text(value, path)}" for path, value in _setting_items(settings))
    listed: tuple[object, ...] = (settings,) if isinstance(settings, str) else tuple(settings)
    return tuple(map(str, listed))


def _setting_items(settings: Mapping[str, object]) -> Iterator[tuple[str, object]]:
    """Yields the settings; a DataFrame given as ``file`` replaces only that key of its table."""
    for path, value in settings.items():
        if path.endswith(".file") and _is_frame(value):
            yield path, FRAME
            yield f"{path.removesuffix('file')}text", _Text(_as_csv(value))
        else:
            yield path, value


class _Text(UserString):
    """A string that is quoted in an override, so that it isn't parsed as a TOML value."""


def as_text(value: object, path: str) -> str:
    """Formats a value for ``--set``; a string is passed on unchanged. Raises ``Refused``."""
    return value if isinstance(value, str) else to_inline_toml(plain(value, path))


def plain(value: object, path: str) -> Any:
    """Converts ``value`` to TOML's types, dropping None entries. Raises ``Refused``."""
    if isinstance(value, str | bool | datetime.date | datetime.time):
        return value
    if isinstance(value, datetime.timedelta):
        return f"{value // datetime.timedelta(microseconds=1)}us"
    if isinstance(value, Integral):
        return int(value)
    if isinstance(value, Real | Decimal):
        number = Decimal(str(value if isinstance(value, Decimal) else float(value)))
        if not number.is_finite():
            raise Refused(f"{path}: expected a finite number, got {value}")
        return number
    if isinstance(value, UserString):
        return str(value)
    if isinstance(value, os.PathLike):
        return str(Path(value).absolute())
    if isinstance(value, type):
        return importable_name(value, path)
    return _plain_container(value, path)


def importable_name(code: object, path: str) -> str:
    """The ``"package.module:Name"`` of a class or function. Raises ``Refused`` if it has none."""
    module, name = getattr(code, "__module__", ""), getattr(code, "__qualname__", "")
    if not module or not all(part.isidentifier() for part in name.split(".")):
        raise Refused(
            f"{path}: {code!r} can't be imported by name, so no replay could find it: define it "
            "at the top of a module"
        )
    return f"{module}:{name}"


def _is_frame(value: object) -> bool:
    """Whether a value is a DataFrame; pandas is not imported for this."""
    return all(hasattr(value, name) for name in ("itertuples", "columns", "reset_index"))


def _as_csv(frame: object) -> str:
    from chainsim.api.frames import as_csv

    return as_csv(frame)


def _plain_container(value: object, path: str) -> Any:
    """Does the work of ``plain`` for structs, frames, mappings and sequences."""
    if isinstance(value, msgspec.Struct):
        return to_document(value)
    if _is_frame(value):
        return {"file": FRAME, "text": _as_csv(value)}
    if isinstance(value, Mapping):
        if _is_frame(value.get("file")):
            value = {**value, **_plain_container(value["file"], path)}
        entries = ((str(key), item) for key, item in value.items() if item is not None)
        return {key: plain(item, join(path, key)) for key, item in entries}
    if isinstance(value, list | tuple | range):
        return [plain(item, f"{path}[{index}]") for index, item in enumerate(value)]
    if hasattr(value, "tolist"):  # NumPy's arrays and booleans, and pandas' series
        return plain(value.tolist(), path)
    raise Refused(f"{path}: a scenario can't contain a value of type {type(value).__name__}")
