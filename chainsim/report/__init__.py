"""Presents recorded runs to people: in the terminal, as HTML pages, and as charts and exports.

``wording`` writes the sentences and tables, which ``terminal`` and ``pages`` lay out. ``replay``
collects the data for the HTML report, and ``comparison`` sets several runs side by side.

Bokeh and Matplotlib come with the extra ``report``, so modules that need them are imported lazily.
"""
