"""Puts a comparison of designs into words, for the terminal and for a printable page (the *memo*).

``answers`` words the questions and the cells, ``profiles`` says how the designs differ, and
``wording`` joins them with the verdict and the notes. ``page`` renders the page.
"""
