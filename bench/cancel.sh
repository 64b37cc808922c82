#!/usr/bin/env bash
# A live migration is cancelled at several moments: the time until it is over and its target clean, the best of up to
# ten tries. Limit: 100 ms; for a target that has memory or a disk to give back 150 and 200.
# Repeat: bench/cancel.sh BUILD
set -o pipefail
SLACK=1 "$(dirname "$0")/../tests/lab/migrate.sh" "$(realpath "${1:?BUILD}")" | grep -E '^not ok|within [0-9]+ ms'
