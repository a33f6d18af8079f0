"""Calls the functions of Windows that neither Python nor psutil offers."""

import sys

if sys.platform == "win32":
    import ctypes
    from typing import Final

    _LIBRARY: Final = ctypes.WinDLL("kernel32", use_last_error=True)

    def call(function: str, *arguments: object) -> int:
        """Call a function that returns 0 if it fails. Raises ``OSError``.

        Handles pass as integers, because Windows keeps them within 32 bits.
        """
        result: int = getattr(_LIBRARY, function)(*arguments)
        if not result:
            raise ctypes.WinError(ctypes.get_last_error())
        return result
