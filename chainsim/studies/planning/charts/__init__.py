"""Charts of a variation. They need Matplotlib, from the extra ``report``."""
