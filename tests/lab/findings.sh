#!/bin/bash
# For each row of the catalogue of findings: cause the fault, see the finding, run what it prints, and see it end.
#
#   findings.sh BUILD short                                   a few quick cases
#   findings.sh BUILD vms|ha|nodes|hosts|members|releases     a part, which has a lab of its own
#   findings.sh BUILD KIND...                                 the cases of these kinds, which have to be in one part
# The cases are in finding_cases, and their vocabulary is in finding_proof.py.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/notify-lib.sh
. "$(dirname "$0")/notify-lib.sh"
cases() { python3 -B "$(dirname "$0")/findings.py" "$@"; }

options=$(cases options "${@:2}") || exit 2
if [ "$(cases part "${@:2}")" = releases ]; then
    lab_needs lab
    release=$("$(dirname "$0")/../compat/build-release") || exit 2
    OLD_BUILD=$release/build lab_use_two_releases
fi
# shellcheck disable=SC2086 # its words
lab_up 3 $options
receiver_start
export QUORATE_LAB LAB_NAME RECEIVED=$receiver_dir/received

while IFS= read -r line; do
    case $line in
    "ok - "*) lab_result 0 "${line#ok - }" ;;
    "not ok - "*) lab_result 1 "${line#not ok - }" ;;
    "#"*) echo "$line" ;;
    *) lab_result 1 "the driver prints: $line" ;;
    esac
done < <(cases run "${@:2}" 2>&1)
wait $!; ok "the driver has run all its cases"
