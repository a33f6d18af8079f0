"""Prints the locked requirements for Windows. pip would evaluate their markers for Linux."""

import re

from packaging.requirements import Requirement

from tests.sources import ROOT

WINDOWS = {
    "sys_platform": "win32",
    "os_name": "nt",
    "platform_system": "Windows",
    "platform_machine": "AMD64",
    "python_version": "3.14",
    "python_full_version": "3.14.0",
}
UNUSED = ("beancount", "dask", "distributed", "quantlib")
"""Large libraries that no test on Windows imports."""


def main():
    lock = (ROOT / "requirements/test.lock").read_text("utf-8")
    for line in lock.replace("\\\n", " ").splitlines():
        requirement = Requirement(line.partition("--hash")[0])
        applies = requirement.marker is None or requirement.marker.evaluate(WINDOWS)
        if applies and requirement.name not in UNUSED:
            print(f"{requirement.name}{requirement.specifier}", *re.findall(r"--hash=\S+", line))


if __name__ == "__main__":
    main()
