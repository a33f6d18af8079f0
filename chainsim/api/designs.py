"""Lists the designs to compare, and saves the result, for ``chainsim designs`` and its function.

A *design* is a scenario that says who runs the validators, where, and with which standby sites.
Each of the user's scenarios gives one design for each combination of the varied settings.
``chainsim.studies.designs`` answers the questions.
"""

from collections import Counter
from collections.abc import Callable, Sequence
from functools import partial
from hashlib import sha256
from itertools import product
from math import prod
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from chainsim.api import loading
from chainsim.api.loading import Source
from chainsim.report.wording.variants.setting_values import distinct_value_phrases
from chainsim.report.wording.variants.settings import Settings, noun
from chainsim.results.storage import run_folder
from chainsim.studies.designs.design import Design
from chainsim.studies.designs.memo.page import page_of
from chainsim.studies.designs.memo.profiles import protocol_title
from chainsim.studies.designs.memo.wording import Memo
from chainsim.studies.stress.outages.variants import Varied
from chainsim.support.exit_codes import Refused, writing
from chainsim.support.output_files import to_valid_unicode
from chainsim.support.output_kinds import DESIGNS_PAGE, write_output
from chainsim.support.text.hints import GivesHints
from chainsim.support.text.quantities import plural
from scenarios.schema import Scenario
from scenarios.syntax.changes import Changes
from scenarios.syntax.overrides import parse_value, setting_of

MAX_DESIGNS: Final = 4
"""More columns would fit neither a terminal nor a phone."""


def designs_of[S: Source](
    sources: Sequence[S],
    load: Callable[[S, Changes], Scenario],
    changes: Changes,
    *,
    protocols: Sequence[str] = (),
    sizes: Sequence[int] = (),
    varied: Varied = (),
    labels: Sequence[str] = (),
) -> list[Design]:
    """A design for each combination of a source, a protocol, a number of validators and the
    ``varied`` settings. ``changes`` apply to all. Raises ``Refused``."""
    # Each dimension has a label for each of its choices.
    dimensions = [
        _source_labels(sources),
        [protocol_title(protocol) for protocol in protocols] or [""],
        [plural(size, "seat") for size in sizes] or [""],
        *(_value_labels(path, values) for path, values in varied),
    ]
    _require_count(prod(map(len, dimensions)), labels)
    points = product(*([setting_of(path, value) for value in values] for path, values in varied))
    unchanged = (None,)
    combinations = product(sources, protocols or unchanged, sizes or unchanged, points)
    designs = []
    for label, (source, protocol, size, point) in zip(
        labels or _joined_labels(dimensions), combinations, strict=True
    ):
        own = replace(changes, protocol=protocol, validators=size).with_settings(point)
        designs.append(Design(label, loading.argument_for(source), own, partial(load, source)))
    return designs


def _require_count(count: int, labels: Sequence[str]) -> None:
    if count < 2:
        raise Refused(
            "a comparison needs at least two designs: name another scenario, or give several "
            "values to --vary, --protocol or --validators"
        )
    if count > MAX_DESIGNS:
        raise Refused(f"this gives {count:,} designs; compare at most {MAX_DESIGNS} at a time")
    if labels and len(labels) != count:
        raise Refused(f"got {plural(len(labels), 'label')} for {count} designs: give one for each")
    if len({label.strip() for label in labels} - {""}) < len(labels):
        raise Refused("each design needs a label of its own, which is not empty")


def _source_labels(sources: Sequence[Source]) -> list[str]:
    """The names of the files, or their paths if two different files have the same name."""
    paths = [
        Path(loading.argument_for(source) or f"design {number}")
        for number, source in enumerate(sources, 1)
    ]
    if len({path.stem for path in paths}) == len(set(paths)):
        return [path.stem for path in paths]
    return [path.as_posix().removesuffix(".toml") for path in paths]


def _value_labels(path: str, values: Sequence[str]) -> list[str]:
    """Words for the values of a setting. A mere quantity follows the setting's name."""
    parsed = [parse_value(value) for value in values]
    phrases = distinct_value_phrases(Settings(), path, parsed)
    if any(map(_is_quantity, parsed)):
        return [f"{noun(path)} {phrase}" for phrase in phrases]
    return phrases


def _is_quantity(value: object) -> bool:
    """Whether a value is a number, a switch, empty, or a number with a unit such as ``"5s"``."""
    if isinstance(value, str):
        return not value or value[0].isdecimal()
    return not isinstance(value, list | dict)


def _joined_labels(dimensions: Sequence[Sequence[str]]) -> list[str]:
    """A distinct label for each combination, from the dimensions that have several choices."""
    labels, seen = [], Counter[str]()
    for words in product(*(choices for choices in dimensions if len(choices) > 1)):
        label = " + ".join(words)
        seen[label] += 1
        labels.append(label if seen[label] == 1 else f"{label} ({seen[label]})")
    return labels


def save_page(memo: Memo, target: Path | None) -> Path:
    """Writes the page, and returns its path. Raises ``Refused``.

    Without a ``target``, the page is named by its content, so it replaces no other comparison. The
    same goes for an unfinished page whose ``target`` exists.
    """
    html = to_valid_unicode(page_of(memo))
    name = f"designs-{sha256(html.encode()).hexdigest()[: run_folder.DIGEST_DIGITS]}.html"
    if target is None:
        target = run_folder.RUNS / name
        with writing(target.parent):
            target.parent.mkdir(parents=True, exist_ok=True)
    elif memo.is_unfinished and target.is_file():
        target = target.with_name(name)
    write_output(target, DESIGNS_PAGE, html)
    return target


class DesignComparison(GivesHints):
    """The result of ``designs``: each design's answers, and which is best at what."""

    def __init__(self, memo: Memo, page: Path) -> None:
        self.findings: Final = memo.comparison
        """The typed findings, which ``designs --json`` has under the same name."""
        cells = {
            row.question.value: dict(zip(memo.labels, row.cells, strict=True))
            for row in self.findings.rows
        }
        self.answers: Final = {
            question: {label: cell.value for label, cell in row.items()}
            for question, row in cells.items()
        }
        """The typed answers, by question and by label."""
        self.best: Final = {
            question: [label for label, cell in row.items() if cell.is_best]
            for question, row in cells.items()
        }
        """For each question, the labels of the designs with the best answer; all in a tie."""
        self.verdict: Final = memo.verdict()
        """Which design is best at what, in a few sentences."""
        self.notes: Final = tuple(memo.notes())
        """The sentences on the method, and on the questions that are left out."""
        self.page: Final = page
        """The path of the HTML page."""

    def __repr__(self) -> str:
        return self.verdict
