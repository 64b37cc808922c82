#!/bin/bash
# link-faults.sh with the link mode of upgraded clusters, in which a faulty link has to be blocked.
LINK_MODE=passive exec "$(dirname "$0")/link-faults.sh" "$@"
