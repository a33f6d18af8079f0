#!/bin/sh
# `make windows`: runs tests with a Python for Windows under Wine. Arguments go to that Python's
# pytest, in place of the usual selection. Afterwards, build/windows/python is that Python.
set -eu
cd "$(dirname "$0")/../../.."
home=$PWD/build/windows
linux=.venv/bin/python

[ "$(uname -sm)" = "Linux x86_64" ] || { echo "make windows needs Linux on x86-64." >&2; exit 2; }
missing=
command -v wine >/dev/null || missing="$missing wine wine64"
command -v ld >/dev/null || missing="$missing binutils"
[ -z "$missing" ] || echo "make windows needs: apt-get install --no-install-recommends$missing" >&2
command -v micromamba >/dev/null || {
    echo "make windows needs micromamba, to fetch Python for Windows from conda-forge." >&2
    missing=micromamba
}
[ -z "$missing" ] || exit 2

# Wine 8's C library lacks a function that numpy calls, so Microsoft's is used, which Python brings.
# The other overrides keep Wine from opening dialogues and writing menus.
overrides='ucrtbase=n,b;mscoree=;mshtml=;winemenubuilder.exe=;winedbg.exe='
export WINEPREFIX="$home/prefix" WINEDEBUG=-all WINEDLLOVERRIDES="$overrides" LC_ALL=C.UTF-8
trap 'wineserver -k || true' EXIT # ends only the processes of this prefix
trap 'exit 130' INT TERM

set_up() {
    echo "Installing Python for Windows into build/windows (about 1 GB)."
    rm -rf "$home"
    mkdir -p "$home"
    MAMBA_ROOT_PREFIX=$home/mamba micromamba create --quiet --yes --prefix "$home/py" \
        --platform win-64 --override-channels --channel conda-forge python=3.14
    rm -rf "$home/mamba" "$home/py/lib" "$home/py/bin" # Windows would confuse lib with Lib
    $linux -m tests.windows.wine.wheels >"$home/wheels.txt"
    $linux -m pip install -qq --no-deps --no-compile --require-hashes --only-binary :all: \
        --platform win_amd64 --python-version 3.14 --target "$home/py/Lib/site-packages" \
        --requirement "$home/wheels.txt"
    cp tests/windows/wine/workarounds.py "$home/py/Lib/sitecustomize.py"
    rm "$home/py/DLLs/_wmi.pyd" # it crashes Wine 8, and the module platform manages without it
    wine wineboot --init
    wine winecfg -v win10

    # Wheels that are written in Rust take random bytes from a library that Wine 8 lacks.
    library=$WINEPREFIX/drive_c/windows/system32/bcryptprimitives.dll
    printf 'LIBRARY bcryptprimitives.dll\nEXPORTS\nProcessPrng = advapi32.SystemFunction036\n' >"$home/random.def"
    [ -f "$library" ] || ld -m i386pep --shared -e 0 -o "$library" "$home/random.def"

    cat >"$home/python" <<END
#!/bin/sh
export WINEPREFIX="$WINEPREFIX" WINEDEBUG=-all WINEDLLOVERRIDES="$overrides" LC_ALL=C.UTF-8
PYTHONPATH="Z:$PWD" exec wine "$home/py/python.exe" "\$@"
END
    chmod +x "$home/python"
}

inputs="$PWD $(cat requirements/test.lock tests/windows/wine/run.sh tests/windows/wine/w*.py | cksum)"
if [ "$(cat "$home/inputs" 2>/dev/null)" != "$inputs" ]; then
    set_up
    echo "$inputs" >"$home/inputs"
fi

# Python under Wine can't start with a redirected file as its output, so it gets pipes.
windows_pytest() {
    rm -f "$home/passed"
    { true | "$home/python" -m pytest "$@" 2>&1 && touch "$home/passed"; } | cat
    [ -f "$home/passed" ]
}

if [ $# -gt 0 ]; then
    windows_pytest "$@"
else
    # shellcheck disable=SC2046  # split into arguments
    windows_pytest $(grep -v '^#' tests/windows/selection.txt)
    $linux -m pytest tests/windows/wine/test_both_systems.py
fi
