"""Reports on recorded runs: what is said of a run, and the media that show it.

Bokeh and Matplotlib come with the extra ``report``, so modules that need them are imported lazily.
"""
