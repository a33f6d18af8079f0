"""setup.cfg declares what the source imports, and the locks contain what it declares."""

import configparser
import re
import sys
from importlib.metadata import packages_distributions

import pytest
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from tests.sources import ROOT

SETUP = configparser.ConfigParser()
SETUP.read(ROOT / "setup.cfg", "utf-8")
PACKAGES = {"chainsim", "consensus", "nodes", "scenarios"}
EXTRAS = {
    "run": [],
    "report": ["report"],
    "test": ["report", "test"],
    "dev": ["report", "test", "browser-test", "docs", "dev"],
}


def declared(extras):
    lists = [SETUP["options"]["install_requires"]]
    lists += [SETUP["options.extras_require"][extra] for extra in extras]
    lines = "\n".join(lists).splitlines()
    return {canonicalize_name(Requirement(line).name) for line in lines if line}


@pytest.mark.parametrize("lock", EXTRAS)
def test_a_lock_contains_every_package_of_its_extras(lock):
    text = (ROOT / f"requirements/{lock}.lock").read_text("utf-8")
    assert declared(EXTRAS[lock]) <= set(re.findall(r"(?m)^([\w.-]+)==", text))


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
    locked = [command for command in commands if "--require-hashes" in command]
    assert locked
    assert all("--no-deps" in command for command in locked)


def test_tests_import_only_what_make_test_installs():
    """CI installs more packages, so it would not notice that ``make test`` fails in a clone."""
    lock = (ROOT / "requirements/test.lock").read_text("utf-8")
    locked = set(re.findall(r"(?m)^([\w.-]+)==", lock))
    providers = packages_distributions()
    for path in (ROOT / "tests").rglob("test_*.py"):
        unguarded, *_ = path.read_text("utf-8").split("\npytest.importorskip(")
        modules = set(re.findall(r"(?m)^(?:import|from(?= \S+ import)) (\w+)", unguarded))
        for module in (modules & providers.keys()) - PACKAGES - {"tests", "tools"}:
            assert locked & set(map(canonicalize_name, providers[module])), f"{path}: {module}"
