#!/usr/bin/env bash
# How soon a live migration that is cancelled is over, and its target clean.
# Repeat: bench/cancel.sh BUILD [ROUNDS]     (default 5)
exec "$(dirname "$0")/cancel.py" "${1:-build}" "${2:-5}"
