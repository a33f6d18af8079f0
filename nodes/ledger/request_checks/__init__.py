"""The checks that a request passes before its handler is called."""
