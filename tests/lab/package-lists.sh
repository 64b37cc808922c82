#!/bin/bash
# POST /nodes/NODE/apt/update downloads the package lists of a repository on the host.
# shellcheck disable=SC2016 # the host's shell expands these
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 1

on node1 sh -ec 'for directory in /etc/apt /var/lib/apt /var/cache/apt; do mount -t tmpfs apt $directory; done
    mkdir -p /etc/apt/repository /var/lib/apt/lists/partial
    printf "Package: sample\\nVersion: 2\\nArchitecture: all\\nFilename: sample.deb\\nSize: 1\\n" > /etc/apt/repository/Packages
    echo "deb [trusted=yes] copy:/etc/apt/repository ./" > /etc/apt/sources.list'
ok "a host has a repository of its own" || exit
lists() { on node1 pvesh get /nodes/node1/apt/lists --output-format json | holds "$1"; }
lists '.downloaded == null'; ok "it has no lists yet"
on node1 pvesh create /nodes/node1/apt/update > /dev/null; ok "its lists are downloaded"
on node1 touch -d '200 days ago' /var/lib/apt/lists
lists 'now - .downloaded > 199 * 86400'; ok "their age is reported"
on node1 pvesh create /nodes/node1/apt/update > /dev/null && lists 'now - .downloaded < 3600'
ok "a download that changes no list renews it"
is "$(on node1 apt-cache policy sample 2>&1)" "*Candidate: 2*" "and apt knows their packages"
on node1 sh -c 'echo "deb [trusted=yes] http://127.0.0.1:9/ ./" >> /etc/apt/sources.list && echo "Acquire::Retries 0;" > /etc/apt/apt.conf'
is "$(on node1 pvesh create /nodes/node1/apt/update --quiet 1 2>&1)" "*127.0.0.1:9*cannot download all package lists*" \
    "a server that is unreachable fails the task"
on node1 umount /etc/apt /var/lib/apt /var/cache/apt
