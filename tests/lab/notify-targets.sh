#!/bin/bash
# Each type of target against a real server, and the API that configures them, on one node.
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/notify-lib.sh"

lab_up 1
receiver_start
create() { on node1 pvesh create "$NOTIFY/$1" "${@:2}" 2>&1; }
change() { on node1 pvesh set "$NOTIFY/$1" "${@:2}" 2>&1; }
test_target() { create "targets/$1/test"; }
newest() { received true "last | $1"; }
# status TOKEN VERB PATH [DATA]: the HTTP status
status() {
    on node1 curl -sk -o /dev/null -w '%{http_code}' -X "$2" -H "Authorization: PVEAPIToken=$1" ${4:+--data "$4"} \
        "https://127.0.0.1:8006/api2/json$NOTIFY/$3"
}

# --- SMTP
mail=(--server "$RECEIVER" --from-address cluster@example.org --mailto ops@example.org --username ops --password 'pass word')
create endpoints/smtp --name tls "${mail[@]}" --author 'Zoë "Ops"'
create endpoints/smtp --name starttls --mode starttls "${mail[@]}"
create endpoints/smtp --name downgrade --mode starttls --port 25 "${mail[@]}"
is "$(test_target tls)" "*certificate*" "TLS: an untrusted certificate is refused"
is "$(test_target starttls)" "*certificate*" "STARTTLS likewise"
is "$(test_target downgrade)" "*STARTTLS*" "STARTTLS does not fall back to clear text"
same "$(received true length)" 0 "and no mail was sent"
on node1 sh -c 'mount -t tmpfs tmpfs /etc/ssl/certs'
lab exec node1 -- tee /etc/ssl/certs/ca-certificates.crt < "$receiver_dir/cert.pem" > /dev/null
same "$(test_target tls; newest '[.via, .title, .headers.From]')" \
    '["smtp465","Test notification","\"Zoë \\\"Ops\\\"\" <cluster@example.org>"]' "TLS with a login delivers"
same "$(test_target starttls; newest .via)" '"smtp587"' "STARTTLS with a login delivers"
change endpoints/smtp/starttls --password wrong
is "$(test_target starttls)" "*refused the login with SMTP status 535*" "a wrong password is reported"
same "$(get node1 $NOTIFY/targets | jq -c '.[] | select(.name == "starttls") | [has("last-success"), has("last-error")]')" \
    "[true,true]" "the list has the last success and the last error"

# --- sendmail: only ever this script, in a directory of this host's own that comes first in PATH
is "$(test_target mail-to-root)" "*no recipient has a mail address*" "the built-in target needs root's address"
on node1 mount -t tmpfs tmpfs /usr/local/sbin
lab exec node1 -- sh -c 'cat > /usr/local/sbin/sendmail && chmod +x /usr/local/sbin/sendmail' << 'END'
#!/bin/sh
{ echo "$*"; cat; } > /run/mail.txt
END
on node1 pveum user modify root@pam --email root@example.org
on node1 pvesh set /cluster/options --email_from lab@example.org
on node1 env "PATH=/usr/local/sbin:$QUORATE_BUILD:/usr/bin:/bin" pvesh create $NOTIFY/targets/mail-to-root/test
is "$(on node1 cat /run/mail.txt)" "-i -f lab@example.org -- root@example.org?From: Quorate <lab@example.org>*Subject: Test notification*" \
    "sendmail gets root's address and email_from"
on node1 qm create 100 --memory 32 && on node1 vzdump 100 --storage local --mailto backup@example.org > /dev/null 2>&1
soon 60 "*-- backup@example.org?From: *Subject: vzdump backup status (*): backup successful*" \
    "a backup with its own recipients goes to them, without the matchers" on node1 cat /run/mail.txt

# --- Gotify and webhooks
create endpoints/gotify --name gotify --server "http://$RECEIVER:8025/gotify/" --token app-token
same "$(test_target gotify; newest '[.path, .priority, .headers.Authorization, .headers."X-Gotify-Key", .extras."client::display".contentType]')" \
    '["/gotify/message",1,"Bearer app-token","app-token","text/markdown"]' "Gotify gets its request"
create endpoints/webhook --name hook --method put --url "http://$RECEIVER:8025/{{ secrets.path }}?t={{ title }}" \
    --header "name=X-Key,value=$(b64 '{{ secrets.key }}')" --secret "name=path,value=$(b64 hook/s3cret)" --secret "name=key,value=$(b64 k3y)"
same "$(test_target hook; newest '[.method, .path, .headers."X-Key"]')" '["PUT","/hook/s3cret?t=Test%20notification","k3y"]' \
    "a webhook's URL and headers are rendered"
change endpoints/webhook/hook --secret name=path --secret "name=key,value=$(b64 new)" --method get
same "$(test_target hook; newest '[.method, .path, .headers."X-Key"]')" '["GET","/hook/s3cret?t=Test%20notification","new"]' \
    "a secret without a value keeps its value"
everything=$(for type in smtp gotify webhook; do get node1 $NOTIFY/endpoints/$type; done; get node1 $NOTIFY/endpoints/webhook/hook
    on node1 cat /etc/pve/notifications.cfg; on node1 grep -rh notifications /var/log/quorate)
[[ $everything == *name=path* && ! $everything =~ pass\ word|app-token|$(b64 hook/s3cret) ]]; ok "no response, public file or log has a secret"
add_webhook node1 redirect
said=$(test_target redirect)
[[ $said == *"HTTP status 302"* && $said != *private* ]] && ! has_received '.via == "redirected"'; ok "a redirect is not followed, and only its status is shown"
add_webhook node1 hang
is "$(test_target hang)" "*timed out*" "an attempt times out"
create endpoints/webhook --name closed --method post --url 'http://{{ secrets.host }}:8026/' --secret "name=host,value=$(b64 $RECEIVER)"
is "$(test_target closed)" "*connect to <masked> port 8026*" "a secret is masked in an error"
on node1 pvesh set /cluster/options --http_proxy "http://$RECEIVER:8025"
same "$(test_target closed; newest .via)" '"proxy"' "HTTP uses the datacenter's proxy"
same "$(test_target tls; newest .via)" '"smtp465"' "and SMTP does not"
on node1 pvesh set /cluster/options --delete http_proxy

# --- statuses and rights
token_of() { # USER PATH PRIVILEGES
    on node1 pveum role add "Role$1" --privs "$3" && on node1 pveum user add "$1@pve" &&
        on node1 pveum acl modify "$2" --users "$1@pve" --roles "Role$1" &&
        on node1 pveum user token add "$1@pve" api --privsep 0 --output-format json | jq -r '."full-tokenid" + "=" + .value'
}
admin=$(token_of admin / Mapping.Modify,Sys.AccessNetwork)
editor=$(token_of editor /mapping/notifications Mapping.Modify)
user=$(token_of user /mapping/notifications Mapping.Use)
gotify="name=second&server=http://$RECEIVER:8025&token=t"
same "$(status "$editor" POST endpoints/gotify "$gotify") $(status "$admin" POST endpoints/gotify "$gotify")" "403 200" \
    "a new target also needs the right to reach the network"
same "$(status "$editor" POST matchers 'name=some&target=second')" 200 "a matcher does not"
same "$(for path in targets history matchers endpoints/smtp; do status "$user" GET $path; echo; done | xargs)" "200 200 200 403" \
    "Mapping.Use lists targets, but not their options"
same "$(status "$admin" POST matchers name=second) $(status "$admin" DELETE endpoints/gotify/second) $(status "$admin" PUT matchers/some digest=00)" \
    "400 400 400" "a duplicate name, a target in use and a stale digest are 400"
same "$(status "$admin" GET endpoints/smtp/second) $(status "$admin" POST targets/nothing/test) $(status "$admin" DELETE matchers/nothing)" \
    "404 404 404" "an unknown name is 404"
same "$(on node1 curl -sk -o /dev/null -w '%{http_code} ' https://127.0.0.1:8006/metrics --next -sk -o /dev/null -w '%{http_code}' \
    -H "Authorization: Bearer $user" https://127.0.0.1:8006/metrics)" "401 403" "/metrics needs a login and Sys.Audit"
origin() { get node1 $NOTIFY/matchers | jq -r '.[] | select(.name == "default-matcher") | .origin'; }
same "$(origin; change matchers/default-matcher --disable 1; origin; on node1 pvesh delete $NOTIFY/matchers/default-matcher; origin)" \
    $'builtin\nmodified-builtin\nbuiltin' "deleting a built-in resets it"
is "$(get node1 $NOTIFY/matcher-field-values)" '*"field":"type","value":"fencing"*"field":"hostname","value":"node1"*' "field values are listed"
