#!/bin/bash
# This build takes the commands and requests of the latest release, and its responses have the fields that upgrade.sh records there.
# The only exceptions are those of intended.txt.
# shellcheck source=tests/compat/lib.sh
. "$(dirname "$0")/lib.sh"

parameters() { "$here/parameters.py" "$1" "$RELEASE/source/docs/reference/openapi.json" "$here/../../docs/reference/openapi.json" 2>&1; }
differences=$RECORDS/differences

lab_up 3
same "$(parameters ungated)" "" "new methods, parameters and values need a cluster version"
parameters refused > "$differences"
populate >> "$differences"
within 1800 test -e "$RECORDS/expected.json" -o -e "$RECORDS/upgrade.status"
lab exec node1 -- sh -c 'cat > /run/expected.json' < "$RECORDS/expected.json"; ok "the release's responses are recorded" || exit
responses compare /run/expected.json >> "$differences"
grep '^# compare: ' "$differences"; ok "the responses are compared"
same "$("$here/intended.py" < "$differences" 2>&1)" "" "each difference in methods, parameters, results and fields is intended"
