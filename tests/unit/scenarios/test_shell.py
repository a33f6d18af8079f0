"""Printed commands suit each shell, and scenarios from Windows load on every system."""

import pytest

from chainsim.support.change_options import as_options
from scenarios import loader
from scenarios.support import shell
from scenarios.syntax.changes import Changes


@pytest.fixture(params=["cmd", "powershell"])
def windows(request, monkeypatch):
    monkeypatch.setattr(shell, "dialect", lambda: request.param)


@pytest.mark.usefixtures("windows")
class TestBothShellsOfWindows:
    def test_only_words_that_a_shell_would_interpret_get_double_quotes(self):
        words = [r"C:\Zoë\x", "runs/a-1", "@last", "a,b", "R&D", "", "my runs\\"]
        assert shell.join(words) == r'C:\Zoë\x runs/a-1 "@last" "a,b" "R&D" "" "my runs\\"'

    @pytest.mark.parametrize("override", ['faults=[{kind="crash"}]', 'owners."A Group".mttr=1h'])
    def test_an_override_gets_the_single_quotes_of_toml(self, override):
        assert as_options(Changes.of([override])) == [
            '--set "{}"'.format(override.replace('"', "'"))
        ]

    @pytest.mark.parametrize("override", ['title="it\'s"', r'title="a\tb"', 'title=a "b"'])
    def test_an_override_keeps_double_quotes_that_decide_its_value(self, override):
        assert as_options(Changes.of([override])) == [f"--set {shell.quote(override)}"]

    @pytest.mark.parametrize(
        ("command", "words"),
        [
            (r".venv\Scripts\python  node.py #1", [r".venv\Scripts\python", "node.py", "#1"]),
            (r'"C:\My Tools\go" --name="a b" ""', [r"C:\My Tools\go", "--name=a b", ""]),
            (r"'C:\My Tools\go' C:\O'Brien\x", [r"C:\My Tools\go", r"C:\O'Brien\x"]),
            ('go "a ""b"" c"', ["go", 'a "b" c']),
        ],
    )
    def test_a_command_is_split_with_its_paths_intact(self, command, words):
        assert shell.split(command) == words

    def test_an_unclosed_quotation_is_refused(self):
        with pytest.raises(ValueError, match="closing"):
            shell.split('python "my node.py')

    def test_only_patterns_that_match_are_expanded(self, tmp_path, monkeypatch):
        monkeypatch.chdir(tmp_path)
        for name in ("b[1].toml", "a[1].toml", "a1.toml"):
            (tmp_path / name).touch()
        expanded = shell.expand_patterns(["run", "*[1].toml", "title=why?"])
        assert expanded == ["run", "a[1].toml", "b[1].toml", "title=why?"]


def test_a_pattern_that_a_posix_shell_passed_on_is_kept():
    assert shell.expand_patterns(["/*"]) == ["/*"]


@pytest.mark.parametrize(
    ("dialect", "expected"),
    [
        ("posix", "A='b c' 'my env/python' '$x'  # why"),
        ("cmd", 'set "A=b c" && "my env/python" "$x"  & rem why'),
        ("powershell", "$env:A='b c'; & \"my env/python\" '$x'  # why"),
    ],
)
def test_each_shell_gets_its_own_syntax_where_they_differ(dialect, expected, monkeypatch):
    monkeypatch.setattr(shell, "dialect", lambda: dialect)
    start = shell.assignment("A", "b c") + shell.program("my env/python")
    assert f"{start} {shell.quote('$x')}{shell.comment('why')}" == expected


def test_backslashes_and_crlf_give_the_same_scenario(tmp_path):
    (tmp_path / "bases/data").mkdir(parents=True)

    def load(slash, newline):
        files = {
            "bases/data/holidays.csv": "date,name\n2027-03-23,Pakistan Day\n",
            "bases/base.toml": f"extends = 'quick'\ngenesis.calendar = 'data{slash}holidays.csv'",
            "own.toml": f"extends = 'bases{slash}base.toml'\nname = 'own'\n",
        }
        for name, text in files.items():
            (tmp_path / name).write_text(text, newline=newline)
        return loader.resolved_toml(loader.load(str(tmp_path / "own.toml")))

    from_windows = load("\\", "\r\n")
    assert "2027-03-23" in from_windows
    assert from_windows == load("/", "\n")


def test_a_posix_file_with_a_backslash_in_its_name_is_still_found(tmp_path):
    (tmp_path / "a\\b.toml").write_text("extends = 'quick'\nseed = 41")
    (tmp_path / "own.toml").write_text("extends = 'a\\b.toml'\nname = 'own'")
    assert loader.load(str(tmp_path / "own.toml")).seed == 41
