"""The calls that differ between POSIX and Windows, one module for each subject.

Other code asks these modules for an ability, and doesn't look at the platform. They import a
platform's own modules on first use, so every module of chainsim can be imported everywhere. They
compare ``sys.platform`` itself, because mypy understands only that test.
"""

import os
import sys
from typing import Final

IS_WINDOWS: Final = sys.platform == "win32"


def can_fork() -> bool:
    """Whether a process can continue in a copy of itself."""
    return hasattr(os, "fork")
