"""A custom protocol module that raises when it is imported."""

raise RuntimeError("it raises")
