#!/bin/bash
# The lab as on a stock Debian: the build is in a private home directory, and `su` has left /usr/sbin out of PATH.
. "$(dirname "$0")/lib.sh"

lab_needs lab
home=$(realpath "$QUORATE_BUILD")/private-home
rm -rf "$home" && mkdir -m 700 "$home" && mkdir -m 755 "$home/build" || exit
find "$QUORATE_BUILD/" -maxdepth 1 \( -name lab-data -o -xtype f -executable \) -exec cp -al -t "$home/build" {} +
QUORATE_LAB=$home/build/quorate-lab

build_console() { rm -rf "$home/build/www" && install -D -m 644 <(echo "$1") "$home/build/www/index.html"; }

build_console first
PATH=/usr/bin:/bin lab_up 1 --profile steady
soon 60 first "the proxy serves the console from a private directory" on node1 curl -sk https://localhost:8006/
build_console rebuilt
soon 60 rebuilt "the proxy serves a rebuilt console" on node1 curl -sk https://localhost:8006/
