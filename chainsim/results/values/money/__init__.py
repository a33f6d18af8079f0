"""The stored totals of settlements, and the business days in which they are counted."""
