"""The test suite. ``tests/README.md`` says where a test goes."""

from tests.tool_aliases import install

install()
