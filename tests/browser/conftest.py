"""One Chromium for all browser tests of a process, since a launch takes longer than most tests."""

from collections.abc import Iterator
from typing import Any

import pytest

from tests.browser.visit import chromium


@pytest.fixture(scope="package")
def _launched() -> Iterator[Any]:
    # Playwright keeps an asyncio loop running, so it must end before the tests of other folders.
    with chromium() as launched:
        yield launched


@pytest.fixture(scope="module")
def browser(_launched: Any) -> Iterator[Any]:
    """The browser, whose pages are closed after each file."""
    yield _launched
    for context in _launched.contexts:
        context.close()
