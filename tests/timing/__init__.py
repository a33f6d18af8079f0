"""Divides the tests into quick and slow ones, and into the sessions of CI, and measures them."""
