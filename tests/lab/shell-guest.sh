# A guest that runs commands: the lab's kernel with another init, which takes them from a folder of its node.
# For tests that look at a guest from inside. After lib.sh:
#
#   shell_guest 100 "dm-mod tun" --memory 512     on node1, with these modules loaded
#   inside 100 'cat /proc/cpuinfo'                by busybox's shell; output and status are the command's

shell_folder() { echo "${QUORATE_LAB_DIR:-/var/lib/quorate-lab}/$LAB_NAME/shared/shell-$1"; }

shell_initrd() { # FILE MODULES
    local image root module
    lab_needs guest
    image=$(lab guest-image) && root=$(mktemp -d) || return
    for module in fuse virtiofs $2; do
        find "$image/kernel" -name "$module.ko*" -exec xz -dcf {} \; > "$root/$module.ko"
    done
    cat > "$root/shell" <<END
#!/bin/busybox sh
/bin/busybox --install -s /bin
mount -t devtmpfs dev /dev; mount -t proc proc /proc; mount -t sysfs sys /sys
for m in virtio_ring virtio virtio_pci_legacy_dev virtio_pci_modern_dev virtio_pci; do insmod /mod/\$m.ko; done
for m in fuse virtiofs $2; do insmod /\$m.ko; done
mount -t virtiofs \$folder /mnt && touch /mnt/up
while :; do
    [ -e /mnt/command ] || { sleep 0.3; continue; }
    mv /mnt/command /tmp/command
    sh /tmp/command > /mnt/output 2>&1 < /dev/null
    echo \$? > /mnt/next; mv /mnt/next /mnt/status
done
END
    chmod 755 "$root/shell"
    { cat "$image/initrd.img"; (cd "$root" && find . -type f | cpio -o -H newc --quiet | gzip -1); } > "$1"
    rm -r "$root"
}

# map_folder NAME PATH NODE…
map_folder() {
    local node
    {
        on node1 cat /etc/pve/mapping/directory.cfg 2> /dev/null
        echo "$1"
        for node in "${@:3}"; do printf '\tmap node=%s,path=%s\n' "$node" "$2"; done
        echo
    } | lab exec node1 -- sh -c 'text=$(cat); mkdir -p /etc/pve/mapping; echo "$text" > /etc/pve/mapping/directory.cfg'
}

shell_guest() { # VMID MODULES [options of qm create]
    local folder=/mnt/shared/shell-$1
    mkdir "$(shell_folder "$1")" && shell_initrd "$(shell_folder "$1").img" "$2" || return
    map_folder "shell$1" "$folder" node1
    on node1 qm create "$1" --cpu Nehalem --virtiofs0 "shell$1,cache=never" "${@:3}" --args "-kernel $(lab guest-image)/vmlinuz \
        -initrd $folder.img -append \"quiet cryptomgr.notests mitigations=off rdinit=/shell folder=shell$1\"" &&
        on node1 qm start "$1" && within 300 test -e "$(shell_folder "$1")/up"
}

inside() { # VMID COMMAND
    local folder
    folder=$(shell_folder "$1")
    rm -f "$folder/status"
    echo "$2" > "$folder/new" && mv "$folder/new" "$folder/command"
    within 600 test -e "$folder/status" >&2 || return
    cat "$folder/output"
    return "$(< "$folder/status")"
}

# key_echo FILE: a disk whose boot sector writes "!" to the serial port, and then each key that is pressed
key_echo() {
    python3 -c 'import sys
code = bytes.fromhex("b021 baf803 ee b400 cd16 ebf6") # mov al,"!"; L: mov dx,3f8h; out dx,al; mov ah,0; int 16h; jmp L
open(sys.argv[1], "wb").write(code.ljust(510, b"\0") + b"\x55\xaa" + bytes(1024 * 1024 - 512))' "$1"
}
