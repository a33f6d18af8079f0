"""Warnings for tests that would pass without having tested what they seem to test, for example
because an injected fault touched nothing, or because a counter's key is misspelt."""
