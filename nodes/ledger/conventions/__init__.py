"""A market's conventions: business days, currencies, identifiers and the terms of a series."""
