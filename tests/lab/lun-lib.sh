# shellcheck shell=bash
# A target on node1 whose LUNs a test can renumber. The disk aaaa boots, and then writes a counter to itself.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

work=/var/lib/vz/luns target=iqn.2026-01.test.quorate:san
n() { on node1 "$@"; }
run() { n "$@" 2>&1; echo "exit $?"; }
tgt() { n tgtadm --lld iscsi "$@"; }
map() { # LUN FILE
    tgt -m logicalunit -o new -t 1 -l "$1" -b "$work/$2" && tgt -m logicalunit -o update -t 1 -l "$1" -P "scsi_id=$2"
}
unmap() { within 10 tgt -m logicalunit -o delete -t 1 -l "$1"; } # refused while a probe reads it
state() { on "${2:-node1}" qm status "$1" --verbose 1 | sed -n 's/^qmpstatus: //p'; } # VMID [NODE]
counter() { n od -An -tu4 -j 8192 -N 4 $work/aaaa; }
counter_exceeds() { [ "$(counter)" -gt "$1" ]; }
is_untouched() { n cmp -n $((1 << 20)) "$work/$1" /dev/zero; }
first_lun() { n pvesm list san | grep -o '^san:0.0.1.scsi-[^ ]*'; }

# LUN 1 is aaaa, and LUN 2 is cccc. The storages are san and direct.
target_start() {
    n mkdir $work && lab exec node1 -- sh -ec "cd $work; as --32 -o counter.o; ld -m elf_i386 -e 0x7c00 -Ttext 0x7c00 --oformat binary -o boot counter.o
        cp boot aaaa; truncate -s 1M aaaa bbbb cccc dddd" < "$(dirname "${BASH_SOURCE[0]}")/../host/bed/counter.s" || return
    n sh -c 'setsid tgtd -f --iscsi portal=10.77.0.1:3260 > /dev/null 2>&1 &'
    within 30 tgt -m target -o new -t 1 -T $target && map 1 aaaa && map 2 cccc && tgt -m target -o bind -t 1 -I ALL &&
        n pvesm add iscsi san --portal 10.77.0.1 --target $target && n pvesm add iscsidirect direct --portal 10.77.0.1 --target $target
}
