"""Finds the type behind the annotation of a contract's setting, argument or figure."""

from collections.abc import Container
from typing import Annotated, Any, Final, NewType, TypeAliasType, get_args, get_origin


def type_behind(hint: Any, keep: Container[object] = ()) -> Any:
    """``hint`` without the aliases, ``NewType``, ``Final`` and ``Annotated`` around its type. The
    types within a collection or a union stay as they are, and so does each ``NewType`` in ``keep``.
    """
    origin = get_origin(hint)
    if isinstance(hint, TypeAliasType):
        inner = hint.__value__
    elif isinstance(origin, TypeAliasType):  # such as Pair[Decimal]
        inner = origin.__value__[get_args(hint)]
    elif origin in (Final, Annotated):
        inner = get_args(hint)[0]
    elif isinstance(hint, NewType) and hint not in keep:
        inner = hint.__supertype__
    else:
        return hint
    return type_behind(inner, keep)
