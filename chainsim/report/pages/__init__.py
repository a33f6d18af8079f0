"""Builds the HTML report of a run. ``page`` joins its figures and tables into one file.

To add a chart:

1. Write a function in ``charts`` or ``load_charts``. Add it to ``figures`` in ``page``, and give it
   a place and a caption in ``assets/page.html``.
2. Test in ``tests/unit/report/`` that its numbers match the summary, and in ``tests/browser/`` that
   it is drawn.
3. Describe it in docs/reference/outputs.md, and run ``make pictures``.
"""
