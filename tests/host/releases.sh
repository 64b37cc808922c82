#!/bin/bash
# A Linux guest migrates live from a node with Debian 12 to a node with Debian 13 under load, and back. It has the host's
# CPU, of which the two versions of QEMU know different features.
. "$(dirname "$0")/lib.sh"
bed_up 2 --storage nfs4 --release 12 --last-on-13

is "$(on node1 cat /etc/debian_version) $(on node2 cat /etc/debian_version)" "12.* 13.*" "node1 runs Debian 12, node2 Debian 13"
linux_create node1 100 nfs4 wr=1 --cpu host --net0 virtio,bridge=vmbr0 && on node1 qm start 100 && linux_is_up 100
ok "a Linux guest boots on Debian 12" || exit
boot=$(guest_boot_id 100)
linux_stream_start 100;                         ok "a TCP stream runs through the guest"

is "$(on node1 qm migrate 100 node2 --online 2>&1)" "*finished successfully*" "it migrates to Debian 13" || exit
linux_continues 100 "$boot";                    ok "and writes on, in the same boot"
is "$(on node2 qm migrate 100 node1 --online 2>&1)" "*finished successfully*" "it migrates back" || exit
linux_continues 100 "$boot";                    ok "and writes on, in the same boot"
linux_stream_end;                               ok "the connection survives, and every byte comes back"
