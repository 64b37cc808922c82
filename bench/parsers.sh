#!/usr/bin/env bash
# CPU time of every file and request parser for its worst inputs, at 1 MiB against 64 KiB; limit: 64 times
# (linear is 16, quadratic 256).
# Repeat: bench/parsers.sh BUILD [WORD]
exec "${1:?usage: bench/parsers.sh BUILD [WORD]}/tests/fuzz/parser-scale" "${@:2}"
