"""Signs and words of other countries, from the Unicode CLDR."""
