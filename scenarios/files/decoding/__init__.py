"""Decodes text files and workbooks into rows of cells, without interpreting them."""
