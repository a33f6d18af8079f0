"""Signs and words of other countries, from the Unicode CLDR.

Babel supplies signs, months, the names of zones, and words such as ``오후``. The
languages of the scenario's currencies are tried first, then all official languages. A word on which
they disagree is refused. A bare ``11.30`` may be a number or a date, so it needs ``time_format``,
or a colon.
"""
