"""Checks the pages' transcripts, generated tables, commands, links and paths against the code."""

import re
import shlex
from pathlib import Path

import pytest
import rich_click as click

from chainsim.chain.schema import RUN_TABLES, SCHEMA, SIGNED_SCHEMA
from chainsim.cli.group import COMMANDS, cli
from scenarios import loader
from tests.cases import sized
from tests.docs.contents import anchor_of, with_contents
from tests.docs.generated import GENERATED
from tests.docs.pages import (
    PAGES,
    ROOT,
    SECTION,
    WHOLE_SCENARIO,
    Session,
    blocks,
    comparable,
    excerpt,
    listed,
    replayed,
    rows,
    shell_lines,
    simple_commands,
    steps,
)

IDS = [str(page.relative_to(ROOT)) for page in PAGES]
every_page = pytest.mark.parametrize("page", PAGES, ids=IDS)

UPDATE = "make golden-update regenerates the page; then review the diff"

LONG_COMMANDS = sized(
    (
        "--vary consensus.",
        "--rate 500,3000",
        "--set consensus.leaders=",
        "stress sovereign-week",
        "designs sovereign-week",
    ),
    (),
)
LONG_TABLES = sized(("protocols",), ())
"""Measurements that only ``make golden-update`` and acceptance repeat. A change of the simulation
also changes the digests on other pages, so it calls for that update."""


@pytest.fixture
def updating(request: pytest.FixtureRequest) -> bool:
    return bool(request.config.getoption("--golden-update"))


def code(page: Path) -> list[str]:
    """Returns the inline code spans of a page."""
    prose = re.sub(r"^```.*?^```$", "", page.read_text("utf-8"), flags=re.MULTILINE | re.DOTALL)
    return re.findall(r"`([^`\n]+)`", prose)


@pytest.mark.slow
@every_page
def test_console_commands_print_the_documented_output(
    page: Path, tmp_path: Path, updating: bool
) -> None:
    text = page.read_text("utf-8")
    today = replayed(text, tmp_path, () if updating else LONG_COMMANDS)
    if updating:
        page.write_text(today, encoding="utf-8")
        return
    assert comparable(today) == comparable(text), UPDATE


@every_page
def test_generated_tables_are_up_to_date(page: Path, updating: bool) -> None:
    text = page.read_text("utf-8")

    def regenerated(found: re.Match[str]) -> str:
        is_kept = found[2] in LONG_TABLES and not updating
        return found[0] if is_kept else found[1] + GENERATED[found[2]]() + found[4]

    today = with_contents(SECTION.sub(regenerated, text))
    if updating:
        page.write_text(today, encoding="utf-8")
        return
    assert today == text, UPDATE


def test_every_generated_table_appears_on_a_page() -> None:
    shown = {found[2] for page in PAGES for found in SECTION.finditer(page.read_text("utf-8"))}
    assert shown == set(GENERATED)


@every_page
def test_documented_commands_have_valid_arguments(page: Path) -> None:
    check_arguments(page)


def check_arguments(page: Path) -> None:
    """Parses each call of chainsim or make on a page."""
    for line in shell_lines(page):
        for words in simple_commands(line):
            if words[0] == "make":
                assert words[1] in targets(), line
            elif words[0] == "chainsim":
                command = cli.get_command(click.Context(cli), words[1])
                assert command is not None, line
                command.make_context(words[1], words[2:])


@pytest.mark.parametrize(
    "script",
    [
        "chainsim list {} 2>>log & pid=$!",
        "names=$(chainsim list {})",
        "for n in 1 2; do chainsim list {}; done",
        "for n in 1 2; do\n  chainsim list {}\ndone",
        "chainsim run 'a;b>c' {} >out",
    ],
)
def test_mistakes_in_a_bash_block_are_noticed(script: str, tmp_path: Path) -> None:
    def check(argument: str) -> None:
        page = tmp_path / "README.md"
        page.write_text(f"```bash\n{script.format(argument)}\n```\n")
        check_arguments(page)

    check("")
    with pytest.raises(click.UsageError):
        check("--wrong")
    with pytest.raises(AssertionError, match="backslash"):
        check("\n    quick")


def targets() -> set[str]:
    """Returns the names of the Makefile's targets."""
    return set(re.findall(r"^([\w/-]+):", (ROOT / "Makefile").read_text("utf-8"), re.MULTILINE))


@pytest.mark.parametrize("target", ["run", "live"])
def test_make_runs_the_first_scenario_of_the_readme(target: str) -> None:
    runs = [line for line in shell_lines(ROOT / "README.md") if line.startswith("chainsim run ")]
    scenario = runs[0].split()[2]
    recipe = (ROOT / "Makefile").read_text("utf-8").split(f"\n{target}:", 1)[1].split("\n\n")[0]
    assert f"-m chainsim run {scenario} " in recipe


@every_page
def test_examples_do_not_filter_the_output_of_chainsim(page: Path) -> None:
    filtered = re.compile(r"chainsim .*\| (sed|grep|head|tail)\b")
    assert not [line for line in shell_lines(page) if filtered.match(line)]


@every_page
def test_links_point_to_existing_files_and_headings(page: Path) -> None:
    text = page.read_text("utf-8")
    for target, anchor in re.findall(r"\]\(([^)#:]*)(?:#([^)]*))?\)", text):
        path = page.parent / target if target else page
        assert path.exists(), target
        if anchor:
            headings = re.findall(r"^#+ (.*)", path.read_text("utf-8"), re.MULTILINE)
            assert anchor in map(anchor_of, headings), target


def test_the_readme_quotes_the_measured_error_for_besu() -> None:
    measurements = (ROOT / "docs/reference/measurements.md").read_text("utf-8")
    [below] = re.findall(r"in the wiki's setup, ([0-9]+) % below", measurements)
    [above] = re.findall(r"by ([0-9]+) % with 24 validators", measurements)
    readme = (ROOT / "README.md").read_text("utf-8")
    assert f"is {below} % below" in readme
    assert f"{above} % above another with 24" in readme


def test_docs_index_links_to_every_page() -> None:
    index = ROOT / "docs/README.md"
    targets = re.findall(r"\]\(([^)#]+)", index.read_text("utf-8"))
    linked = {(index.parent / target).resolve() for target in targets}
    assert linked == {page.resolve() for page in PAGES if page != index}


@every_page
def test_paths_named_in_pages_exist(page: Path) -> None:
    """Paths are relative to the repository root; those with capitals are placeholders."""
    for name in code(page):
        inside = re.fullmatch(
            r"(consensus|nodes|scenarios|chainsim|tests|docs)/[a-z0-9_./-]*", name
        )
        if inside:
            assert (ROOT / name).exists(), name


@every_page
def test_make_targets_and_commands_named_in_pages_exist(page: Path) -> None:
    for name in code(page):
        words = name.split()
        if words[0] == "make" and len(words) > 1:
            assert words[1] in targets(), name
        if words[0] == "chainsim" and len(words) > 1 and not words[1].startswith("-"):
            assert words[1] in COMMANDS, name


@pytest.mark.slow
def test_complete_scenarios_in_pages_load(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Their data files are those that the pages write with ``printf``."""
    lines = (line for page in PAGES for line in shell_lines(page))
    Session(tmp_path).shell("\n".join(line for line in lines if line.startswith("printf ")))
    monkeypatch.chdir(tmp_path)
    texts = [b.text for p in PAGES for b in blocks(p.read_text("utf-8")) if b.language == "toml"]
    whole = [text for text in texts if text.startswith(WHOLE_SCENARIO)]
    assert whole
    for text in whole:
        loader.load_text(text)


@pytest.mark.slow
def test_the_assertions_of_the_example_of_browsing_hold() -> None:
    page = (ROOT / "docs/reference/outputs.md").read_text("utf-8")
    [example] = (block.text for block in blocks(page) if block.language == "python")
    exec(example, {})
    with pytest.raises(AssertionError):
        exec(example.replace("bank-b#2", "bank-b#1"), {})


def test_the_list_of_fields_has_every_table_of_the_database() -> None:
    names = (*re.findall(r"CREATE TABLE (\w+)", SCHEMA + SIGNED_SCHEMA), *RUN_TABLES)
    assert sorted(rows("docs/fields/run-folder.md", "## Tables of chain.sqlite")) == sorted(names)


@pytest.mark.slow
def test_transcript_check_detects_stale_output(tmp_path: Path) -> None:
    stale = "```console\n$ echo 7 | chainsim --version\nchainsim 0\n```\n"
    today = replayed(stale, tmp_path)
    assert comparable(today) != comparable(stale)
    assert comparable(today) == comparable(replayed(today, _empty(tmp_path)))


def test_transcript_comparison_ignores_wall_time_but_not_virtual_time() -> None:
    quick = "   seed 1 · 103 s simulated in 9.9 s · digest 2e18   \n"
    slow = "  seed 1 · 103 s simulated in 10.1 s · digest 2e18   \n"
    assert comparable(quick) == comparable(slow)
    assert comparable(quick) != comparable(slow.replace("103", "104"))


@pytest.mark.parametrize(
    ("shown", "is_current"),
    [
        ("a 1\n...\nc 3\n...\n", True),
        ("...\nd 4\n", True),
        ("...\nb 9\n...\n", False),
        ("...\nc 3\n...\nb 2\n...\n", False),
        ("b 2\n...\n", False),
        ("...\nc 3\n", False),
        ("a 1\n", False),
    ],
)
def test_excerpt_matches_only_passages_in_their_true_places(shown: str, is_current: bool) -> None:
    assert (excerpt("a 1\nb 2\nc 3\nd 4\n", shown) == shown) is is_current


@pytest.mark.parametrize(
    "command",
    [
        "echo a \\\n  --b",
        "echo 'a\n  b'",
        "echo 'a\\\nb'",
        'echo "a\\"\nb"',
        "echo a#1 'b  # c' # it's a comment \\",
    ],
)
def test_commands_are_read_as_a_shell_reads_them(command: str, tmp_path: Path) -> None:
    printed = Session(tmp_path).run(command)
    first, second = listed(f"{command}\ntrue\n")
    assert " ".join(shlex.split(first)[1:]) + "\n" == printed
    assert second == "true"
    assert steps(f"$ {command}\n{printed}") == [(command, printed)]


@pytest.mark.parametrize(
    "text", ["ls\n  --all\n", "ls\n-a\n", "ls \\ \n  --all\n", "ls # \\\n  --all\n", "ls 'a\n"]
)
def test_a_broken_continuation_fails_in_both_kinds_of_block(text: str) -> None:
    with pytest.raises(AssertionError, match=r"backslash|quote"):
        listed(text)
    with pytest.raises(AssertionError, match=r"backslash|quote"):
        steps(f"$ {text}")


def test_an_indented_argument_does_not_continue_a_command() -> None:
    with pytest.raises(AssertionError, match="backslash"):
        listed("chainsim run\n  quick\n")


def test_examples_run_on_a_terminal(tmp_path: Path) -> None:
    assert Session(tmp_path).run("test -t 1 && echo terminal") == "terminal\n"


def _empty(parent: Path) -> Path:
    folder = parent / "again"
    folder.mkdir()
    return folder
