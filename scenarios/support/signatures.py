"""Reads the signatures of functions that users have written."""

import inspect
from annotationlib import Format
from collections.abc import Callable


def signature_of(
    function: Callable[..., object], *, follow_wrapped: bool = True
) -> inspect.Signature:
    """The signature of ``function``, without evaluating its annotations. They may name a class that
    the user imports only for a type checker."""
    return inspect.signature(
        function, follow_wrapped=follow_wrapped, annotation_format=Format.STRING
    )
