# shellcheck shell=bash
# shellcheck disable=SC2016 # the hosts' shells expand these
# What the tests of the storage type restic share. Source it after lib.sh.
# shellcheck source=tests/lab/backup-lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/backup-lib.sh"
command -v restic > /dev/null || lab_skip "restic is not installed"

password='correct horse'
n() { on node1 "$@"; }
content() { n pvesh get "/nodes/node1/storage/$1/content" --output-format json; }

# repository DIRECTORY VMID: the VM's newest one
repository() { n sh -c 'ls -d "$0"/*-vm-"$1"-* | tail -n 1' "$1" "$2"; }

# stock REPOSITORY WORD...: restic as an administrator runs it
stock() { n env RESTIC_PASSWORD="$password" restic --no-cache -r "$@"; }

# dumps REPOSITORY DRIVE IMAGE FORMAT: the newest backup of that drive equals the image
dumps() {
    n env RESTIC_PASSWORD="$password" bash -o pipefail -c \
        'restic --no-cache -r "$0" dump latest "/$1/disk.raw" | dd of=/var/lib/vz/dump.raw bs=1M conv=sparse status=none' "$1" "$2" &&
        same_image node1 /var/lib/vz/dump.raw raw "$3" "$4"
}

# damage REPOSITORY: overwrites the start of its largest pack
damage() { n sh -c 'printf "%064d" 0 | dd of="$(ls -S "$0"/data/*/* | head -n 1)" conv=notrunc status=none' "$1"; }

# backups NODE STORAGE: a line for each, with its name, notes and protection
backups() {
    on "$1" pvesh get "/nodes/$1/storage/$2/content" --output-format json |
        jq -r 'sort_by(.volid)[] | "\(.volid | sub("[^:]*:"; "")) \(.size) \(.notes // "-") \(.protected // 0)"'
}
