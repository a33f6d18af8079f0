"""Loads the Jinja templates, style sheets and scripts of chainsim's HTML pages.

It imports neither Bokeh nor Matplotlib, so it works without the optional extra ``report``.
"""

from functools import cache
from importlib.resources import files

from jinja2 import ChoiceLoader, Environment, PackageLoader, StrictUndefined
from markupsafe import Markup

from chainsim.support.text.foreign import sanitise_text
from chainsim.support.text.prose import join_with_and


@cache
def environment(*packages: str) -> Environment:
    """Returns a Jinja environment for the ``assets`` folders of ``packages`` and of the report.

    Values are HTML-escaped and stripped of control characters, unless they are ``Markup``.
    """
    loaders = [PackageLoader(package, "assets") for package in (*packages, "chainsim.report")]
    templates = Environment(
        loader=ChoiceLoader(loaders),
        autoescape=True,
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
        finalize=lambda value: sanitise_text(value) if type(value) is str else value,
    )
    templates.filters["listed"] = join_with_and
    return templates


def asset(name: str) -> str:
    """Reads a file of ``chainsim/report/assets``."""
    return (files("chainsim.report") / "assets" / name).read_text(encoding="utf-8")


def report_style() -> Markup:
    """Returns the style sheet of the pages on runs, with the print rules of all pages."""
    return Markup(asset("page.css") + asset("print.css"))
