# shellcheck shell=bash
# For the tests of docs/guide/tutorial.md, in the lab and on the test bed.

tutorial=$(dirname "${BASH_SOURCE[0]}")/../../docs/guide/tutorial.md

# tutorial_commands FIRST LAST: "NODE# COMMAND" for the code blocks in these numbered sections, without sample output
tutorial_commands() {
    awk -v first="$1" -v last="$2" '/^## / { section = $2 + 0 }
        /^```/ { inside = !inside; is_sample = /text/; next }
        inside && !is_sample && section >= first && section <= last { if (sub(/\\$/, "")) printf "%s", $0; else print }' "$tutorial" |
        sed -E 's/^(.*[^ ]) +# on (node[0-9])$/\2# \1/'
}
