"""Fails tests that would pass without having tested what they seem to test, for example because a
request never finished, an injected fault touched nothing, or a counter's key is misspelt."""
