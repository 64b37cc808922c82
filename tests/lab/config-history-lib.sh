# shellcheck shell=bash
# Helpers of the tests of the configuration history.

revisions() { on "$1" pvecm history "${@:2}" --output-format json; } # NODE [ARGUMENTS]
newest() { caught_up node1 && within 20 histories_agree && revisions node1 "$@" | jq '.[0].revision'; }
author() { revisions node1 "$@" | jq -r '.[0] | "\(.user) \(.node) \(.command)"'; }
revert() { on node1 pvecm revert "$@" 2>&1; }

# Prints a time that is later than all changes so far.
mark() { sleep 1.1; echo "@$EPOCHSECONDS"; }

history_nodes=(node2 node3)
histories_agree() {
    local first node
    first=$(revisions node1) || return
    for node in "${history_nodes[@]}"; do [ "$(revisions "$node")" = "$first" ] || return; done
}
