#!/usr/bin/env bash
# Live migration beside libvirt's `virsh migrate` (packages libvirt-daemon-driver-qemu, libvirt-clients):
# the same QEMU, guest and hosts, both encrypted, in turns.
# Repeat: bench/migrate.sh BUILD [ROUNDS] [writes]     (default 5: ten moves each; writes: only the guest that writes fast)
exec "$(dirname "$0")/migrate.py" "${1:-build}" "${2:-5}" "${@:3}"
