"""Names the right module when a test imports from ``chainsim.testing`` a name that lives elsewhere.

For example, ``from chainsim.testing import Node`` fails with "write: from chainsim import Node".

A ``__getattr__`` of the package can't do this: ``from … import`` discards the text of its
``AttributeError``, and any other exception would break ``hasattr``.
"""

from importlib import import_module
from typing import Final

KIT: Final = "chainsim.testing"
PUBLIC_MODULES: Final = (
    "chainsim",
    "chainsim.testing.strategies",
    "consensus.protocol",
    "consensus.events",
    "consensus.effects",
    "consensus.messages",
    "consensus.types",
    "consensus.crypto",
    "consensus.certificates",
    "consensus.records",
    "consensus.pbft.replica",
)
"""The public modules (see docs/reference/public-api.md) that are searched for a name, in order."""


class WrongImportFinder:
    """An import hook that is asked after the regular ones. Python looks for a submodule when a
    package lacks an imported name, and so comes here just before it would fail."""

    def find_spec(self, name: str, path: object = None, target: object = None) -> None:
        package, _, wanted = name.rpartition(".")
        if package != KIT or wanted.startswith("_"):
            return
        for module in PUBLIC_MODULES:
            if _exports_name(module, wanted):
                remedy = f"write: from {module} import {wanted}"
                raise ImportError(f"cannot import name {wanted!r} from {KIT!r}; {remedy}", name=KIT)


def _exports_name(module_name: str, name: str) -> bool:
    """Whether a module lists ``name`` in its ``__all__``, or has no such list but defines it."""
    try:
        module = import_module(module_name)
    except ImportError:  # the strategies need Hypothesis, which is optional
        return False
    if hasattr(module, "__all__"):
        return name in module.__all__
    return getattr(getattr(module, name, None), "__module__", "") == module_name
