#!/bin/bash
# This build takes the commands and requests of the latest release, and its responses have the fields that upgrade.sh records there.
# shellcheck source=tests/compat/lib.sh
. "$(dirname "$0")/lib.sh"

lab_up 3
same "$("$here/parameters.py" "$RELEASE/source/docs/reference/openapi.json" "$here/../../docs/reference/openapi.json" 2>&1)" "" \
    "the API has all released methods, parameters and values, and new ones need a cluster version"
populate; ok "the commands and requests succeed"
within 1800 test -e "$RECORDS/expected.json" -o -e "$RECORDS/upgrade.status"
lab exec node1 -- sh -c 'cat > /run/expected.json' < "$RECORDS/expected.json"; ok "the release's responses are recorded" || exit
responses compare /run/expected.json; ok "no success has become a failure, and no field is missing or has another type"
