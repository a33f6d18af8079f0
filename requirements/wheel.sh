#!/bin/sh
# Builds the wheel, installs it into a new environment, and uses it from an empty folder. This finds
# modules and data files that the checkout has and the wheel lacks:  sh requirements/wheel.sh
set -eu
cd "$(dirname "$0")/.."
unset PYTHONPATH
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
trap 'exit 130' INT TERM

python=${PYTHON:-.venv/bin/python}
"$python" -m venv --without-pip "$scratch/venv"
pip() { "$python" -m pip --python "$scratch/venv/bin/python" "$@"; }
export PIP_QUIET=1 PIP_DISABLE_PIP_VERSION_CHECK=1 PIP_NO_INPUT=1
. requirements/build-tools.sh

# Build from a copy: a stale build/ or egg-info in the checkout would add files to the wheel.
mkdir "$scratch/source" "$scratch/empty"
# Bytecode is left out, because tests that run at the same time create and rename its files.
tar -cf - --exclude __pycache__ chainsim consensus nodes scenarios pyproject.toml setup.cfg README.md LICENSE |
    tar -xf - -C "$scratch/source"
pip wheel --no-deps --wheel-dir "$scratch" "$scratch/source"
pip install --no-compile --no-deps --require-hashes -r requirements/report.lock
# Without an index, this fails if the lock lacks anything that the wheel needs.
pip install --no-compile --no-index --find-links "$scratch" 'chainsim[report]'

PATH=$scratch/venv/bin:$PATH
cd "$scratch/empty"
for command in "run sovereign-day" "new my-first" "run my-first.toml" "replay @last --verify" "report @last" \
    "stress bonds-as-collateral --targets bank-b --every 8h" "designs quick quick"; do
    # shellcheck disable=SC2086  # split into arguments
    chainsim $command >"$scratch/output" 2>&1 || {
        cat "$scratch/output" >&2
        echo "From the wheel, 'chainsim $command' fails." >&2
        exit 1
    }
done
echo "The wheel works in an empty folder."
