#!/bin/sh
# Makes .venv and installs one lock into it:  sh requirements/install.sh run|report|quick|test|dev
#
# A larger set also serves the smaller ones that it contains. A copy of the installed lock is the
# stamp: while it equals the lock, nothing is done and no network touched.
# The set quick installs pytest, without running the tests as make test does.
# WHEELS=dir installs from that folder alone. PYTHON=path names the interpreter to use.
# Plain POSIX sh: it must run on a bare Debian and on macOS.
set -eu
cd "$(dirname "$0")/.."
set_wanted=${1:?run, report, quick, test or dev}
venv=.venv
lock=requirements/$set_wanted.lock

say() { printf '%s\n' "$*" >&2; }

# Ask the interpreter for its version: a name on the PATH may be a broken shim.
version_of() {
    "$1" -c 'import sys; v = sys.version_info; v >= (3, 14) and print(v[0] * 100 + v[1])' 2>/dev/null || :
}

# Built without profile-guided optimisation, as pyenv does unless told otherwise, an interpreter
# takes a tenth to a quarter longer for the same run (docs/internals/performance.md).
is_optimised() {
    "$1" -c 'import sysconfig
of = sysconfig.get_config_var
plain = of("PGO_PROF_USE_FLAG") and "--enable-optimizations" not in (of("CONFIG_ARGS") or "")
raise SystemExit(bool(plain))' 2>/dev/null
}

can_make_venv() { "$1" -c 'import ensurepip, venv' 2>/dev/null; }

healthy() { [ -n "$(version_of $venv/bin/python)" ] && $venv/bin/python -c 'import pip' 2>/dev/null; }

# Prints the best usable interpreter: the version in .python-version, or else a later one. Among
# equals, it prefers an optimised build. Under later versions, make test-slow must compile beancount.
# /usr/bin/python3 is listed because a version manager may shadow it on the PATH.
find_python() {
    best='' best_rank=0 without='' without_version=0
    pinned=$(cat .python-version)
    names="python$pinned python3.15 python3 python"
    for name in ${PYTHON:-$names /usr/bin/python3}; do
        found=$(command -v "$name" 2>/dev/null) || continue
        version=$(version_of "$found")
        [ -n "$version" ] || continue
        if can_make_venv "$found"; then
            rank=1
            if [ "3.${version#3}" = "$pinned" ]; then rank=3; fi
            if is_optimised "$found"; then rank=$((rank + 1)); fi
            if [ "$rank" -gt "$best_rank" ]; then best=$found best_rank=$rank; fi
        elif [ "$version" -gt "$without_version" ]; then
            without=$found without_version=$version
        fi
    done
    if [ -n "$best" ]; then
        printf '%s\n' "$best"
        return
    fi
    sudo='sudo '
    [ "$(id -u)" -ne 0 ] || sudo=''
    if [ -z "$without" ] && [ -n "${PYTHON:-}" ]; then
        say "PYTHON=$PYTHON doesn't run, or is older than Python 3.14. Name another, or none."
        return 1
    fi
    if [ -z "$without" ]; then
        say "chainsim needs Python 3.14 or newer, and found none. See https://www.python.org/downloads/"
        return 1
    fi
    package=python3-venv
    if [ "$(version_of python3)" != "$without_version" ]; then
        package=python3.${without_version#3}-venv
    fi
    say "$without can't make a virtual environment (it lacks ensurepip). On Debian or Ubuntu:"
    say "    ${sudo}apt-get install $package"
    return 1
}

make_venv() {
    python=$(find_python) || exit 1
    say "Making $venv with $("$python" -V 2>&1) ($python)"
    rm -rf $venv
    trap 'rm -rf $venv; exit 130' INT TERM
    if ! "$python" -m venv $venv >&2; then
        rm -rf $venv
        say "Could not make $venv."
        exit 1
    fi
    trap - INT TERM
}

case $set_wanted in
    run) sufficient='run report quick test dev' ;;
    dev) sufficient=dev ;;
    *) sufficient="$set_wanted test dev" ;;
esac
for larger in $sufficient; do
    if cmp -s "requirements/$larger.lock" "$venv/$larger.lock" && healthy; then exit 0; fi
done

healthy || make_venv
say "Installing $lock"
if [ -n "${WHEELS:-}" ]; then
    set -- --no-index --find-links "$WHEELS"
else
    set --
    # Lock pip too, so that installing doesn't depend on the version that came with Python.
    $venv/bin/python -m pip install --quiet --disable-pip-version-check --no-input --compile \
        --no-deps --require-hashes -r requirements/pip.lock >&2
fi
# The lock lists every package, so pip must not resolve dependencies: older versions of pip look up
# a name with an extra, such as coverage[toml], in the index and take its newest release.
# Most modules are never imported, and compiling them all would double the time.
. requirements/build-tools.sh
$venv/bin/python -m pip install --quiet --disable-pip-version-check --no-input --no-compile \
    --no-deps --require-hashes "$@" -r "$lock" >&2
if ! problems=$($venv/bin/python -m pip check --disable-pip-version-check); then
    say "$problems"
    say "The packages in $venv are incomplete or in conflict. Delete $venv and try again."
    say "If that fails too, $lock lacks a package: run 'make lock'."
    exit 1
fi
# The stamp is written last, so the next call repeats an interrupted or failed install.
cp "$lock" "$venv/$set_wanted.lock"
