#!/bin/sh
# The lowest versions that setup.cfg allows, installed into .venv-floors, must have wheels and
# run a scenario:  sh requirements/floors.sh
set -eu
cd "$(dirname "$0")/.."
venv=.venv-floors
python=${PYTHON:-.venv/bin/python}

# "name >=1.2" becomes "name==1.2"; extras are not installed.
floors=$("$python" -c '
import configparser
setup = configparser.ConfigParser()
setup.read("setup.cfg")
for line in setup["options"]["install_requires"].split("\n"):
    line = line.partition("#")[0].strip()
    if line:
        print(line.replace(">=", "=="))')

rm -rf $venv
"$python" -m venv --without-pip $venv
# Indirect dependencies keep their locked versions, so that no later release can break this test.
direct=$(printf '%s\n' "$floors" | sed 's/[ =<].*//; s/_/-/g' | paste -s -d '|' -)
sed -n 's/^\([a-z].*\) \\$/\1/p' requirements/run.lock | grep -ivE "^($direct)==" >$venv/indirect.txt
printf '%s\n' "$floors" >$venv/direct.txt
"$python" -m pip --python $venv/bin/python install --quiet --disable-pip-version-check --no-input \
    --no-compile --only-binary :all: --constraint $venv/indirect.txt -r $venv/direct.txt
printf '%s\n' BEGIN:VCALENDAR BEGIN:VEVENT DTSTART:20260323 RRULE:FREQ=YEARLY END:VEVENT \
    END:VCALENDAR >$venv/days.ics
printf '%s\n' Date,Time,From,To,Amount '3 mars 2021,오전 12:00,bank-a,bank-b,Rs 5' >$venv/log.csv
printf '%s\n' 'name = "log"' 'duration = "10s"' 'validators = 4' 'calendar.start = 2021-03-03' \
    'genesis.include = "market"' 'workload = [{ kind = "log", rows = "log.csv" }]' >$venv/log.toml
$venv/bin/python -m chainsim validate $venv/log.toml >/dev/null
short='quick --set workload[0].stop=2s --set expect={}'
set -f # the brackets are no pattern
for command in "run $short --set genesis.calendar=$venv/days.ics" \
    "run $short --set genesis.calendar=market:FED" "explore $short --seeds 1 --jobs 1"; do
    # shellcheck disable=SC2086  # split into arguments
    $venv/bin/python -m chainsim $command --out "$venv/runs" >"$venv/output" 2>&1 || {
        cat "$venv/output" >&2
        exit 1
    }
done
set +f
for run in "$venv"/runs/quick-*; do
    $venv/bin/python -m chainsim export "$run" --format xlsx >/dev/null
done
$venv/bin/python -m chainsim show quick >/dev/null
$venv/bin/python -m chainsim run --help | grep -q "Find capacity"
rm -rf $venv
echo "The oldest versions work: $(echo $floors)"
