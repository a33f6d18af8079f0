"""setup.cfg declares what the source imports, and the locks contain what it declares."""

import ast
import configparser
import re
import sys
from functools import cache
from importlib.metadata import packages_distributions

import pytest
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from tests.sources import MODULES, ROOT, imported
from tests.timing.quick import is_slow_file

SETUP = configparser.ConfigParser()
SETUP.read(ROOT / "setup.cfg", "utf-8")
PACKAGES = {"chainsim", "consensus", "nodes", "scenarios"}
EXTRAS = {
    "run": [],
    "report": ["report"],
    "quick": ["quick-test"],
    "test": ["report", "test"],
    "dev": ["report", "test", "browser-test", "docs", "dev"],
}


def declared(extras):
    lists = [SETUP["options"]["install_requires"]]
    lists += [SETUP["options.extras_require"][extra] for extra in extras]
    lines = "\n".join(lists).splitlines()
    return {canonicalize_name(Requirement(line).name) for line in lines if line}


def locked(lock):
    text = (ROOT / f"requirements/{lock}.lock").read_text("utf-8")
    return set(re.findall(r"(?m)^([\w.-]+)==", text))


@pytest.mark.parametrize("lock", EXTRAS)
def test_a_lock_contains_every_package_of_its_extras(lock):
    assert declared(EXTRAS[lock]) <= locked(lock)


def test_the_extra_test_includes_what_the_quick_tests_need():
    assert declared(["quick-test"]) < declared(["test"])


@pytest.mark.slow
def test_the_report_imports_only_declared_packages():
    modules = set()
    folders = (ROOT / "chainsim/report", ROOT / "chainsim/studies/planning/charts")
    for path in (path for folder in folders for path in folder.rglob("*.py")):
        pattern = r"(?m)^ *(?:import|from(?= \S+ import)) (\w+)"
        modules.update(re.findall(pattern, path.read_text("utf-8")))
    providers = packages_distributions()
    foreign = modules - PACKAGES - sys.stdlib_module_names
    assert {canonicalize_name(providers[name][0]) for name in foreign} <= declared(["report"])


@pytest.mark.parametrize("script", ["Makefile", "requirements/install.sh", "requirements/wheel.sh"])
def test_a_locked_installation_resolves_no_dependencies(script):
    commands = (ROOT / script).read_text("utf-8").replace("\\\n", " ").splitlines()
    installs = [command for command in commands if "--require-hashes" in command]
    assert installs
    assert all("--no-deps" in command for command in installs)


@cache
def imported_directly(module):
    """The modules that importing one of the repository's modules imports without a guard."""
    path = MODULES.get(module, ROOT / f"{module.replace('.', '/')}.py")
    if not path.exists():  # a library
        return set()
    unguarded, *_ = path.read_text("utf-8").split("\npytest.importorskip(")
    statements = ast.parse(unguarded).body
    imports = [node for node in statements if isinstance(node, ast.Import | ast.ImportFrom)]
    return set(imported("\n".join(map(ast.unparse, imports))))


def imported_on_collection(path):
    """The top-level names that a test file imports, also through the repository's modules."""
    pending = [".".join(path.relative_to(ROOT).with_suffix("").parts)]
    seen = set()
    while pending:
        modules = imported_directly(pending.pop()) - seen
        pending.extend(modules)
        seen |= modules
    return {module.partition(".")[0] for module in seen}


@pytest.mark.slow
def test_tests_import_only_what_their_make_target_installs():
    """CI installs more packages, so it would not notice that ``make test`` fails in a clone."""
    quick, everything = locked("quick"), locked("test")
    providers = packages_distributions()
    for path in (ROOT / "tests").rglob("test_*.py"):
        installed = everything if is_slow_file(path) else quick
        modules = imported_on_collection(path) & providers.keys()
        for module in modules - PACKAGES - {"tests", "tools"}:
            assert installed & set(map(canonicalize_name, providers[module])), f"{path}: {module}"
