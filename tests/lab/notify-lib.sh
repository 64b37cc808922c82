# shellcheck shell=bash
# For tests of notifications and metrics, after lib.sh. The receivers run in the network namespace of the lab's switch,
# which outlives every node and has no route out of the lab.

RECEIVER=10.77.0.254
NOTIFY=/cluster/notifications
receiver_dir=
helper_pids=()

in_switch() {
    local pid
    read -r pid _ < "${QUORATE_LAB_DIR:-/var/lib/quorate-lab}/$LAB_NAME/switch.pid"
    exec nsenter --target "$pid" --net "$@"
}

helpers_end() {
    local status=$?
    [ ${#helper_pids[@]} = 0 ] || { kill "${helper_pids[@]}"; wait "${helper_pids[@]}"; } 2> /dev/null
    rm -rf "$receiver_dir"
    (exit "$status")
    lab_end
}

# Call it after lab_up.
receiver_start() {
    /usr/bin/python3 -c 'import aiosmtpd' 2> /dev/null || lab_skip "there is no python3-aiosmtpd"
    receiver_dir=$(mktemp -d)
    trap helpers_end EXIT
    make_certificate "$receiver_dir" 365
    in_switch /usr/bin/python3 "$(dirname "${BASH_SOURCE[0]}")/notify-receiver.py" $RECEIVER "$receiver_dir" \
        > "$receiver_dir/log" 2>&1 &
    helper_pids+=($!)
    within 60 test -e "$receiver_dir/received" || { sed 's/^/# /' "$receiver_dir/log"; exit 1; }
}

# await_first_minute [SECONDS]: some alerts wait for a minute after a boot. Set booted_s=$SECONDS after one.
booted_s=0
await_first_minute() { while [ $((SECONDS - booted_s)) -lt "${1:-62}" ]; do sleep 1; done; }

# make_certificate DIRECTORY DAYS: cert.pem and key.pem, self-signed, for the receiver's address
make_certificate() {
    printf '%s\n' 'cn = receiver' "ip_address = $RECEIVER" "expiration_days = $2" ca signing_key tls_www_server > "$1/template"
    certtool --generate-privkey --key-type ecdsa --outfile "$1/key.pem" 2> /dev/null
    certtool --generate-self-signed --load-privkey "$1/key.pem" --template "$1/template" --outfile "$1/cert.pem" 2> /dev/null
}

b64() { printf %s "$1" | base64 -w 0; }
get() { on "$1" pvesh get "${@:2}" --output-format json; } # NODE PATH [OPTIONS]

# add_webhook NODE NAME: it posts the whole event as JSON to /NAME
add_webhook() {
    on "$1" pvesh create $NOTIFY/endpoints/webhook --name "$2" --method post --url "http://$RECEIVER:8025/$2" \
        --header "name=Content-Type,value=$(b64 application/json)" \
        --body "$(b64 '{"title":"{{ title }}","message":"{{ message }}","severity":"{{ severity }}","fields":{{ json fields }}}')"
}

# received FILTER [EXPRESSION]: jq's EXPRESSION of the list of all requests that pass FILTER
received() { jq -cs "map(select($1)) | ${2:-.}" "$receiver_dir/received"; }
has_received() { [ "$(received "$1" length)" -ge "${2:-1}" ]; } # FILTER [COUNT]

history_has() { get "$1" $NOTIFY/history | holds "any(.[]; $2)"; } # NODE CONDITION

sender() { received '.via == "hook"' 'last | .peer' | sed 's/^"10.77.0.\(.*\)"$/node\1/'; }

# metrics_token NODE: prints an API token that may read /metrics
metrics_token() {
    on "$1" pveum user add prometheus@pve && on "$1" pveum acl modify / --users prometheus@pve --roles PVEAuditor &&
        on "$1" pveum user token add prometheus@pve scrape --privsep 0 --output-format json | jq -r '."full-tokenid" + "=" + .value'
}
scrape() { on "$1" curl -sSfk --compressed -H "Authorization: Bearer $2" https://127.0.0.1:8006/metrics; } # NODE TOKEN
