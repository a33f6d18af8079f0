"""A pytest plugin: Bokeh works out the default of a property once for each class of model.

Left alone, it derives and validates every default again for each model that it builds, searches
or serialises, which is a third of the cost of a report's figures. The values that a report sets
are validated as always. ``unit/cli/test_report.py`` checks that the page stays the same.
"""

from __future__ import annotations

import sys
from functools import cache
from typing import Any

IMMUTABLE = (type(None), bool, int, float, str)


def pytest_collection_finish() -> None:
    # Other sessions would lose more time by importing Bokeh than they could gain.
    if "bokeh" in sys.modules:
        share_defaults()


@cache
def share_defaults() -> None:
    """Patches Bokeh for good. Reports use no theme, which could change a default."""
    from bokeh.core.has_props import HasProps
    from bokeh.core.property.descriptors import PropertyDescriptor

    has_unstable_default = PropertyDescriptor.has_unstable_default
    get_default = PropertyDescriptor._get_default
    unstable: dict[tuple[type, str], bool] = {}
    defaults: dict[tuple[type, str], Any] = {}

    def is_unstable(descriptor: Any, model: Any) -> bool:
        """Whether each model gets a default of its own, such as a new list."""
        key = type(model), descriptor.name
        if key not in unstable:
            unstable[key] = has_unstable_default(descriptor, model)
        return unstable[key]

    def default(descriptor: Any, model: Any) -> Any:
        key = type(model), descriptor.name
        if key in defaults:
            return defaults[key]
        value = get_default(descriptor, model)
        if isinstance(value, IMMUTABLE) and not is_unstable(descriptor, model):
            defaults[key] = value
        return value

    overrides = cache(HasProps._overridden_defaults.__func__)
    HasProps._overridden_defaults = classmethod(overrides)
    PropertyDescriptor.has_unstable_default = is_unstable
    PropertyDescriptor._get_default = default
