"""Lets data files use the currency signs, dates, times and country names of other languages.

The words come from the Unicode CLDR, through Babel. The languages of the scenario's currencies are
tried first, then all official languages. A word on which they disagree is refused.
"""
