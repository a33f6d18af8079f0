"""Reads the country ``UK`` as ``GB``, which is the United Kingdom's code in ISO 3166.

The ledger compares codes as text, so a holder from ``UK`` would count as abroad in ``GB``.
"""

from typing import Any


def rewrite_uk(value: Any) -> None:
    """Replace the code ``UK`` by ``GB`` anywhere in a parsed scenario, verb or body, in place."""
    if isinstance(value, list):
        for item in value:
            rewrite_uk(item)
    elif isinstance(value, dict) and "file" not in value:  # a data file's options quote its cells
        if value.get("country") == "UK":
            value["country"] = "GB"
        countries = value.get("countries")
        if isinstance(countries, list) and "UK" in countries:
            others = [code for code in countries if code != "GB"]
            value["countries"] = ["GB" if code == "UK" else code for code in others]
        elif isinstance(countries, dict) and "UK" in countries and "GB" not in countries:
            countries["GB"] = countries.pop("UK")
        for item in value.values():
            rewrite_uk(item)
