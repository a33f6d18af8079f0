"""Finds the methods of a user's replica class that are meant as hooks, but are never called.

A *variant* is a user's subclass of a *shipped* replica (one that comes with chainsim). It changes
the protocol by overriding *hooks*, the methods in ``HOOKS``. If a hook is misspelt, or its mixin is
listed after the shipped class, a test would silently run the unchanged protocol.
"""

import inspect
from collections.abc import Iterator
from types import CodeType, FunctionType
from typing import Final

from scenarios.errors import typo_hint
from scenarios.support.signatures import signature_of

HOOKS: Final = (
    "before_handling",
    "before_signing",
    "before_replying",
    "counts_vote",
    "accepts_certificate",
    "accepts_proposal",
    "before_entering_epoch",
    "restores_record",
)


def unused_hooks(variant: type) -> Iterator[str]:
    """Describe each hook that is misspelt, that a shipped replica's method hides, or that the
    shipped replica doesn't have."""
    yield from _unsupported_hooks(variant)
    inherited = [hook for hook in HOOKS if hasattr(variant, hook) and hook not in vars(variant)]
    for name in vars(variant):
        if (hint := _hook_hint(name, inherited)) and not _may_be_called(name, variant):
            yield f"{variant.__name__}.{name} overrides no hook{hint}"

    # Now the mixins. Compare their methods only with the hooks that the user has not overridden:
    # a method whose name resembles an overridden hook is probably that hook's helper.
    unchanged = {}
    for hook in inherited:
        owner = next((base for base in variant.__mro__ if hook in vars(base)), None)
        if owner is not None and _is_shipped(owner):
            # Name the class that the user has listed, which may have inherited the hook.
            unchanged[hook] = next(
                base for base in variant.__mro__ if _is_shipped(base) and issubclass(base, owner)
            )
    for base in variant.__mro__[1:]:
        if _is_shipped(base) or getattr(base, "_is_protocol", False):  # an interface has only stubs
            continue
        for name, method in vars(base).items():
            if name.startswith("_") or not isinstance(method, FunctionType):
                continue
            remedy = _remedy(base, name, method, unchanged)
            if remedy and not _may_be_called(name, variant):
                yield f"{base.__name__}.{name} overrides no hook{remedy}"


def _unsupported_hooks(variant: type) -> Iterator[str]:
    """Describe the hooks of PBFT and QBFT that a variant of Raft defines."""
    shipped = [base for base in variant.__mro__ if _is_shipped(base)]
    supported = [hook for hook in HOOKS if any(hook in vars(base) for base in shipped)]
    if not supported:
        return  # a protocol of the user's own, whose methods may have any name
    for hook in HOOKS:
        if hook not in supported and hasattr(variant, hook) and not _may_be_called(hook, variant):
            yield (
                f"{variant.__name__}.{hook} is never called: this protocol has only the hooks "
                f"{', '.join(supported)}"
            )


def _hook_hint(name: str, hooks: list[str]) -> str:
    """Suggest the hook that ``name`` misspells, also by a plain verb such as ``before_handle``."""
    as_gerund = name.removesuffix("e") + "ing"
    return f'; did you mean "{as_gerund}"?' if as_gerund in hooks else typo_hint(name, hooks)


def _is_shipped(base: type) -> bool:
    return base.__module__.partition(".")[0] in ("consensus", "chainsim")


def _remedy(base: type, name: str, method: FunctionType, unchanged: dict[str, type]) -> str:
    """Return advice on making a mixin's method take effect as a hook, or "" if it resembles none.
    ``unchanged`` maps each hook that is not overridden to the shipped class that provides it."""
    if getattr(method, "__isabstractmethod__", False):
        return ""
    if name in unchanged:
        return f"; list {base.__name__} before {unchanged[name].__name__} in the base classes"
    for hook, owner in unchanged.items():
        hint = _hook_hint(name, [hook])
        if hint and _takes_arguments_of(method, getattr(owner, hook)):
            return hint
    return ""


def _takes_arguments_of(method: FunctionType, hook: FunctionType) -> bool:
    try:
        signature_of(method).bind(*signature_of(hook).parameters)
    except TypeError:
        return False
    return True


def _may_be_called(name: str, variant: type) -> bool:
    """Whether other code of the user refers to the method ``name``, which is then in use."""
    for base in variant.__mro__:
        if _is_shipped(base):
            continue
        # A method of the same name only passes the call on to ``super()``.
        members = [member for key, member in vars(base).items() if key != name]
        if any(vars(base).get(name, base) is member for member in members):
            return True  # the class also has the method under a second name
        module = inspect.getmodule(base)
        if module is not None and name not in HOOKS:  # a test may call a helper itself
            members += vars(module).values()
        for member in members:
            function = member.fget if isinstance(member, property) else member
            if isinstance(function, FunctionType | staticmethod | classmethod):
                code = getattr(inspect.unwrap(function), "__code__", None)  # type: ignore[arg-type]
                if code is not None and _mentions(code, name):
                    return True
    return False


def _mentions(code: CodeType, name: str) -> bool:
    """Whether ``code`` or a nested function uses the attribute ``name``, also by ``getattr``."""
    if name in code.co_names or ("getattr" in code.co_names and name in code.co_consts):
        return True
    return any(_mentions(inner, name) for inner in code.co_consts if isinstance(inner, CodeType))
