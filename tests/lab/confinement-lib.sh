# For the tests of confinement.
# shellcheck shell=bash

confinement() { # NODE VMID: "LEVEL REASON"
    on "$1" pvesh get "/nodes/$1/qemu/$2/status/current" --output-format json |
        jq -r '[.confinement, .["confinement-reason"] // empty] | join(" ")'
}

qemu_pid() { on "$1" cat "/run/qemu-server/$2.pid"; } # NODE VMID

# privileges NODE PID: "UID CAPABILITIES NO_NEW_PRIVS SECCOMP"
privileges() { on "$1" grep -E '^(Uid|CapEff|NoNewPrivs|Seccomp):' "/proc/$2/status" | awk '{ print $2 }' | xargs; }

# open_images NODE VMID: the names of the images and scratch files that its QEMU has open
open_images() {
    on "$1" find "/proc/$(qemu_pid "$1" "$2")/fd" -type l -printf '%l\n' | grep -oE '(vm|base)-[0-9]+-[^/]*|scratch' | sort -u | xargs
}

# user_qemu NODE VERB PATH [PARAMETER…]: the HTTP status of a request for a VM, with the token in $token
user_qemu() {
    local data=() parameter
    for parameter in "${@:4}"; do data+=(-d "$parameter"); done
    on "$1" curl -sk -o /dev/null -w '%{http_code}' -X "$2" -H "Authorization: PVEAPIToken=${token:?}" "${data[@]}" \
        "https://localhost:8006/api2/json/nodes/$1/qemu/$3"
}
