# shellcheck shell=bash
# The old keys, and what they still open, for the tests key-rotation*.sh.
# shellcheck disable=SC2016 # the hosts expand these
# shellcheck source=tests/lab/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

old=/run/old-keys

# save_keys NODE: what a host that leaves takes along
save_keys() {
    on "$1" sh -ec 'mkdir -p $0; cd /etc/pve; cp priv/authkey.key local/pve-ssl.* $0
        [ ! -e /etc/corosync/authkey ] || cp /etc/corosync/authkey $0' "$old"
}

# node_request NODE DIRECTORY: the HTTP status of a request as that node, with its certificate in DIRECTORY and the present ticket key
node_request() {
    on "$1" bash -c 'plain=$(printf "PVENODE:%s:%08X" "$0" "$EPOCHSECONDS")
        signature=$(printf %s "$plain:GET /version $0" | openssl dgst -sha256 -sign /etc/pve/priv/authkey.key | base64 -w 0)
        curl -sk -o /dev/null -w "%{http_code}" --cert "$1/pve-ssl.pem" --key "$1/pve-ssl.key" \
            -H "Authorization: PVENODE=$plain::$signature" https://127.0.0.1:8006/api2/json/version' "$@"
}

# root_request NODE DIRECTORY: the same as root, with a fresh ticket from the key in DIRECTORY
root_request() {
    on "$1" bash -c 'plain=$(printf "PVE:root@pam:%08X" "$EPOCHSECONDS")
        signature=$(printf %s "$plain" | openssl dgst -sha256 -sign "$1/authkey.key" | base64 -w 0)
        curl -sk -o /dev/null -w "%{http_code}" -H "Authorization: PVEAuthCookie=$plain::$signature" \
            https://127.0.0.1:8006/api2/json/version' "$@"
}

old_keys_open() { echo "$(node_request "$1" "$old") $(root_request "$1" "$old")"; }
new_keys_open() { echo "$(node_request "$1" /etc/pve/local) $(root_request "$1" /etc/pve/priv)"; }

# assert_replaced NODE: of save_keys
assert_replaced() {
    same "$(old_keys_open "$1")" "401 401" "the old certificate and the old ticket key are refused"
    same "$(new_keys_open "$1")" "200 200" "the new ones are accepted"
    ! on "$1" cmp -s "$old/pve-ssl.key" /etc/pve/local/pve-ssl.key; ok "the node has a new private key"
}

# verify_forged NAMES: what a client thinks of a certificate that root on a node has signed with the CA's key
verify_forged() {
    on node1 sh -c 'cd /etc/pve; openssl req -x509 -key local/pve-ssl.key -CA pve-root-ca.pem -CAkey priv/pve-root-ca.key -subj /O=other \
        -addext "subjectAltName=$0" -addext basicConstraints=CA:false | openssl verify -CAfile pve-root-ca.pem' "$1" 2>&1
}

corosync_key() { on "$1" cksum /etc/corosync/authkey; }
ring() { on "$1" corosync-quorumtool -s | grep '^Ring ID'; }
phase() { on "$1" cat /etc/pve/priv/key-rotation.json | jq -r .phase; }
run() { on "$@" 2>&1; echo "exit $?"; }
