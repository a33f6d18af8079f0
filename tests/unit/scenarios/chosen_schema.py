"""``load_text`` for helpers that serve both today's tests and those of an earlier schema."""

from scenarios import loader

OVERRIDES: list[str] = []
"""Applied to every scenario. It is empty unless the test takes the fixture ``under_schema_5``."""


def load_text(text, source="text", overrides=(), **options):
    """Like the loader's function, under the schema that the test has chosen."""
    return loader.load_text(text, source, [*OVERRIDES, *overrides], **options)
