#!/bin/bash
# Who gets in, how, and to what: passwords, tokens, second factors, rights, consoles, uploads.
. "$(dirname "$0")/lib.sh"
lab_up 2 --profile steady
url=$(lab url node1) url=${url%/}
here=$(cd "$(dirname "$0")" && pwd)
api() { curl -ks "$url/api2/json$1" "${@:2}"; }
login() { api /access/ticket --data-urlencode "username=$1" --data-urlencode "password=$2" "${@:3}"; }
be() { # USER PASSWORD: sets me=( … ) to what every call needs
    local answer; answer=$(login "$1" "$2")
    ticket=$(jq -r .data.ticket <<< "$answer")
    me=(-b "PVEAuthCookie=$ticket" -H "CSRFPreventionToken: $(jq -r .data.CSRFPreventionToken <<< "$answer")")
}

on node1 pveum group add ops
on node1 pveum user add ada@pve --password first-secret --groups ops
on node2 pveum role add Restarter --privs VM.Audit,VM.Console
on node2 pveum acl modify /vms/100 --groups ops --roles Restarter
caught_up node1
be ada@pve first-secret
is "$(login ada@pve "$ticket")" '*"ticket":"PVE:ada@pve:*' "a ticket renews itself"
sleep 1 # tickets count in seconds
is "$(api /access/permissions "${me[@]}")" '{"data":{"/vms/100":{"VM.Audit":1,"VM.Console":1}}}' "a user has what her group was given"
is "$(api /access/password -X PUT "${me[@]}" -d userid=ada@pve -d password=second-secret -d confirmation-password=wrong)" "*wrong password*" "a stolen session does not change the password"
api /access/password -X PUT "${me[@]}" -d userid=ada@pve -d password=second-secret -d confirmation-password=first-secret > /dev/null
is "$(login ada@pve first-secret)" '*authentication failure*' "the old password is no good any more"
is "$(login ada@pve second-secret)" '*"ticket":"PVE:ada@pve:*' "the new one is"
is "$(on node1 cat /etc/pve/priv/shadow.cfg)" 'ada:$5$????????$*:' "and is kept in the form that others read"
is "$(login ada@pve "$ticket")" '*invalid PVE ticket*' "nor does a ticket renew itself that was had by the old one"
login forged@pve x -H 'Authorization: PVENODE=x' > /dev/null # no throttle sees it: it is not to be among them
is "$(on node1 pvesh get /cluster/history --path /access/ticket --limit 2 --output-format json | jq -r '.[] | "\(.ok) \(.user) \(.parameters)"' | sort)" \
    '0  password=\* username="ada@pve"?1 ada@pve password=\* username="ada@pve"' "logins are in the history, good and bad"

# --- a page that was open over night shows its old ticket: once a day, and nobody bans its address for that
signed() { on node1 sh -c "printf %s '$1' | openssl dgst -sha256 -sign /etc/pve/priv/authkey.key | base64 -w 0"; }
outlived=$(printf 'PVE:ada@pve:%08X' $(($(date +%s) - 50000)))
failures() { on node1 grep -c 'authentication failure; rhost' /var/log/quorate/quorate-apid.log; }
before=$(failures)
old=$outlived::$(signed "$outlived")
said=$(for _ in $(seq 12); do login ada@pve "$old" & done; wait) # each refusal takes 3 s
same "$(grep -o 'invalid PVE ticket' <<< "$said" | wc -l)" 12 "an old ticket is good for nothing"
same "$(failures)" "$before" "but whoever shows it does not guess"
is "$(login ada@pve second-secret)" '*"ticket":"PVE:ada@pve:*' "and does not wait to log in"
is "$(login ada@pve "$outlived::$(signed other)")" '*authentication failure*' "a forged one is a guess, however old it calls itself"
is "$(login root@pam "$ticket")" '*authentication failure*' "as is that of somebody else"

# --- half a user lets nobody in
on node1 pveum user add tom@pve --password from-before --groups opps 2> /dev/null
isnt "$(on node1 cat /etc/pve/priv/shadow.cfg)" "*tom:*" "a user who could not be made leaves no password"
on node1 pveum user add tom@pve --password from-before
on node1 sed -i /^user:tom@pve:/d /etc/pve/user.cfg
on node1 pveum user add tom@pve
is "$(login tom@pve from-before)" '*authentication failure*' "nor does one who was taken out of the file by hand"

# --- tokens
secret=$(on node2 pveum user token add ada@pve ci --privsep 0 --output-format json | jq -r .value)
caught_up node1
token() { api /access/permissions -H "Authorization: PVEAPIToken=ada@pve!ci=$1"; }
is "$(token "$secret")" '*VM.Audit*' "a token opens the API"
is "$(on node1 cat /etc/pve/priv/token.cfg)" "ada@pve!ci sha256:*" "its secret is nowhere to be read"
isnt "$(token "$(on node1 sed 's/.* //' /etc/pve/priv/token.cfg)")" '*VM.Audit*' "nor does its hash open anything"
token "$secret=$secret" > /dev/null
same "$(on node1 grep -rlF "$secret" /var/log)" "" "pasted twice, it is in no log"
on node1 sh -c 'printf "[access]\nhash_tokens=false\n" >> /etc/quorate/quorate.conf'
old=$secret secret=$(on node1 pvesh set /access/users/ada@pve/token/ci --regenerate 1 --output-format json | jq -r .value)
is "$(token "$secret")" '*VM.Audit*' "it can get a new one"
is "$(on node1 cat /etc/pve/priv/token.cfg)" "ada@pve!ci $secret" "which is kept as it is where that is asked for"
on node1 sed -i /^hash_tokens/d /etc/quorate/quorate.conf
gone() { [[ $(token "$old") != *VM.Audit* ]]; }
within 3 gone
ok "which ends the old one"
on node1 pveum user token delete ada@pve ci
isnt "$(token "$secret")" '*VM.Audit*' "revoked, it is nothing at once"

# --- a second factor
codes=$(api /access/tfa/ada@pve "${me[@]}" -d type=recovery -d password=second-secret)
half=$(login ada@pve second-secret | jq -r '.data | select(.NeedTFA == 1 and .CSRFPreventionToken) | .ticket')
is "$half" "PVE:!tfa!*" "with a second factor the password alone gives half a ticket"
is "$(api /version -b "PVEAuthCookie=$half")" "*invalid PVE ticket*" "which opens nothing"
second() { login ada@pve "recovery:$1" --data-urlencode "tfa-challenge=$half"; }
key=$(jq -r '.data.recovery[4]' <<< "$codes")
is "$(second "$key")" '*"ticket":"PVE:ada@pve:*' "a recovery key gives the rest"
is "$(second "$key")" '*authentication failure*' "once"
same "$(on node1 grep -rlF -e "${half##*::}" -e "$key" /var/log)" "" "neither is in a log"
until_s=$(($(date +%s) + 3600))
on node1 sh -c "jq '.users[\"ada@pve\"][\"tfa-locked-until\"] = $until_s' /etc/pve/priv/tfa.cfg > /run/tfa && cat /run/tfa > /etc/pve/priv/tfa.cfg"
is "$(api /access/users "${me[@]}")" "*\"tfa-locked-until\":$until_s*" "the list of users tells who is locked out"
is "$(on node1 pveum user tfa list --noheader --noborder)" "*recovery*ada@pve*" "root sees the factors of all"
caught_up node2
on node2 pveum user tfa delete ada@pve
caught_up node1

# --- what the daemon that strangers talk to could read, by the mount and by cfsd's socket
as_proxy() { on node1 setpriv --reuid quorate-proxy --regid www-data --clear-groups "$@" 2>&1; }
by_socket='
import json, socket, sys
link = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
link.connect("/run/quorate/cfs.sock")
for question in [{"op": "hello", "program": "test", "version": 1}] + [{"id": 1, "op": "get", "path": p} for p in sys.argv[1:]]:
    link.send(json.dumps(question).encode())
    print(json.loads(link.recv(70000)).get("error", {}).get("code", "ok"), end=" ")'
on node1 sh -c 'cd /etc/pve && cp nodes/node2/pve-ssl.key copy && echo "# password=hush" > ha/fence.cfg.new'
on node1 qm create 199 --cipassword hush --ide2 local:cloudinit > /dev/null
on node1 pvesh set /cluster/options --http_proxy http://ada:hush@127.0.0.1:3128
same "$(as_proxy grep -rlsE 'PRIVATE KEY|hush|cipassword' /etc/pve /run/quorate /var/lib/{quorate,pve-cluster} /var/log -D skip | sort | xargs)" \
    "/etc/pve/nodes/node1/pve-ssl.key /etc/pve/pve-www.key" "proxyd can read no secret but its node's key and that of CSRF tokens"
same "$(as_proxy /usr/bin/python3 -c "$by_socket" nodes/node1/pve-ssl.key nodes/node2/pve-ssl.{pem,key,key/} copy datacenter.cfg)" \
    "ok ok ok DENIED DENIED DENIED DENIED " "nor does cfsd's socket give it one"
same "$(on node1 stat -c '%a %U:%G' /etc/pve/nodes/node2/pve-ssl.key)" "640 root:www-data" "modes are as tools know them"
is "$(on node1 python3 -c '
import os
open("/etc/pve/copy", "w").close()
os.setegid(os.stat("/etc/pve").st_gid); os.seteuid(65534)
early = open("/etc/pve/copy")
os.seteuid(0)
os.system("cat /etc/pve/nodes/node2/pve-ssl.key > /etc/pve/copy")
print(early.read())' 2>&1)" "*line 8*Permission denied" "nor a file that was opened before the secret came"
on node1 sh -c 'rm /etc/pve/copy /etc/pve/ha/fence.cfg.new && qm destroy 199 && pvesh set /cluster/options --delete http_proxy'

# --- the page
page=$(curl -ksi "$url/api2/json/access/ticket" -H 'Quorate-Page: 1' -d username=ada@pve -d password=second-secret)
is "$page" '*Set-Cookie: PVEAuthCookie=*HttpOnly; SameSite=Strict*' "the page gets a cookie that no script can read"
isnt "$page" '*"ticket"*' "and nothing else to lose"
is "$(curl -ks -w ' %{http_code}' -X POST "$url/api2/json/access/ticket" -H 'Quorate-Page: 1')" '{"data":null} 200' \
    "a page that has no cookie to renew gets no error"
is "$(curl -ks "$url/../../etc/passwd" --path-as-is)" "*no such file*" "no path leads out of the page's folder"

# --- consoles, asked for at the other node
on node2 qm create 100 --name web --memory 64 --cpu Nehalem --serial0 socket "${guest_idle[@]}"
on node2 qm start 100
be ada@pve second-secret
enter() { # PATH WORD [SAY [TYPED-INTO-THE-SHELL]]: with $opened, and waits for WORD
    local port pass
    port=$(jq .data.port <<< "$opened") pass=$(jq -r .data.ticket <<< "$opened")
    "$here/websocket.py" "$url/api2/json$(dirname "/nodes/node2/$1")/vncwebsocket?port=$port&vncticket=$(jq -rn --arg t "$pass" '$t | @uri')" \
        "$ticket" --say "${3:-}$pass\n" --type "${4:-}" --until "$2" --seconds 60
}
console() { opened=$(api "/nodes/node2/$1" -X POST "${me[@]}"); enter "$@"; }
is "$(console qemu/100/vncproxy RFB)" "RFB 003*" "a guest's screen is reached through another node"
is "$(console qemu/100/termproxy OK ada@pve:)" "OK*" "and its serial port"
is "$(api /nodes/node2/termproxy -X POST "${me[@]}")" "*Permission check failed (/nodes/node2, Sys.Console)*" "but no shell without the right to it"

all_have_left() { on node2 sh -c '! ls -d /run/quorate/console/59* && ! pgrep -x login'; }
within 60 all_have_left
used=$(api /nodes/node2/qemu/100/vncproxy -X POST "${me[@]}")
opened=$used; is "$(enter qemu/100/vncproxy RFB)" "RFB 003*" "a ticket is good for the console that it was made for"
is "$(api /nodes/node2/qemu/100/vncwebsocket -G "${me[@]}" -d "port=$(jq .data.port <<< "$used")" \
    --data-urlencode "vncticket=$(jq -r .data.ticket <<< "$used")")" '{"data":{"port":"59??"}}' "who asks for no websocket is told the port"

# --- root's shell comes to the same port: what was good for it before is not any more
hers=$ticket
be root@pam "$(lab password)"
within 60 all_have_left
shell=$(api /nodes/node2/vncshell -X POST "${me[@]}")
same "$(jq .data.port <<< "$shell")" "$(jq .data.port <<< "$used")" "ports are used again"
opened=$used; isnt "$(ticket=$hers enter qemu/100/vncproxy RFB 2>&1)" "*RFB 003*" "nobody comes in by an older ticket"
soon 60 '*"exitstatus":"no client connected to the console within 10 s"*' "a console that is not used ends" \
    api "/nodes/node2/tasks/$(jq -r .data.upid <<< "$shell")/status" "${me[@]}"
is "$(console vncshell RFB)" "RFB 003*" "for clients that know only VNC a shell is a picture"

is "$(console termproxy 'never said' root@pam:wrong 2>&1)" "closed 1008 the terminal client sent no valid ticket" "a terminal without a good ticket says so"
is "$(console termproxy 'never said' root@pam: '0:5:exit\n' 2>&1)" "closed 1000" "a shell that has ended says good-bye"

# --- root who is disabled is that for the page, not on the nodes
within 60 all_have_left
opened=$(api /nodes/node2/termproxy -X POST "${me[@]}")
seen=$(mktemp)
enter termproxy 'never said' root@pam: &> "$seen" & inside=$!
is_in() { on node2 pgrep -x login > /dev/null; }
within 30 is_in
on node1 pveum user modify root@pam --enable 0
wait "$inside"
is "$(cat "$seen")" "closed 1008 user 'root@pam' is disabled" "who is in when that happens is shown out, and told why"
rm "$seen"
is "$(api /nodes/node2/status "${me[@]}")" "*user 'root@pam' is disabled*" "a ticket ends with its user, whoever that is"
is "$(on node1 pvesh get /nodes/node2/status --output-format json)" '*"uptime":*' "commands work, on other nodes too"
on node2 pveum user modify root@pam --enable 1
caught_up node1
is "$(api /nodes/node2/status "${me[@]}")" '*"uptime":*' "they let him in again"

# --- a host's own passwords: the day of a change is known, and when the file was last written
be root@pam "$(lab password)"
is "$(login root@pam "$ticket")" '*"ticket":"PVE:root@pam:*' "root's ticket renews itself"
sleep 1
shadow() { on node1 sh -c "sed '$1' /etc/shadow > /run/shadow && cat /run/shadow > /etc/shadow"; }
shadow "s/^\\(root:[^:]*\\):[^:]*/\\1:$(($(date +%s) / 86400))/"
is "$(login root@pam "$ticket")" '*invalid PVE ticket*' "until his password is changed"
be root@pam "$(lab password)"
is "$(login root@pam "$ticket")" '*"ticket":"PVE:root@pam:*' "and again after a new login"
shadow 's/^root:/root:!/'
is "$(login root@pam "$ticket")" '*invalid PVE ticket*' "or locked"
shadow 's/^root:!/root:/'
be root@pam "$(lab password)"

# --- uploads
image=$(mktemp --suffix .iso)
head -c 3000000 /dev/urandom > "$image"
sum=$(sha256sum "$image" | cut -d ' ' -f 1)
upload() { api /nodes/node2/storage/local/upload "${me[@]}" -F content=iso -F checksum-algorithm=sha256 -F "checksum=$1" -F "filename=@$image;filename=tiny one.iso"; }
is "$(upload "${sum//[0-9]/0}")" '*"checksum":"the file has *' "a damaged upload is refused"
upid=$(upload "$sum" | jq -r .data)
is "$upid" "UPID:node2:*:imgcopy:local:root@pam:" "a good one becomes a task of the node that it is for"
is_there() { [ "$(on node2 sha256sum /var/lib/vz/template/iso/tiny_one.iso | cut -d ' ' -f 1)" = "$sum" ]; }
within 60 is_there
ok "and lies there, to the byte"
soon 30 "" "nothing else is left" on node2 find /var/lib/vz -name '.upload*'
on node1 ln -s /etc/shadow /var/lib/vz/template/iso/.upload.mine
is "$(api /nodes/node1/storage/local/upload "${me[@]}" -d content=iso -d filename=x.iso -d tmpfilename=/var/lib/vz/template/iso/.upload.mine)" "*the file itself is missing*" "a file that is on the node already is no upload"
be ada@pve second-secret
is "$(upload "$sum")" "*Permission check failed (/storage/local, Datastore.AllocateTemplate)*" "who may not, may not"
rm -f "$image"

# --- a node without /etc/pve: a 401 would make the client discard its ticket
code() { api /version "${me[@]}" -o /dev/null -w '%{http_code}'; }
same "$(code)" 200 "a ticket is accepted"
unit node1 stop quorate-cfsd
isnt "$(code)" 401 "and not refused while cfsd is down"
sleep 3 # the daemons remember a valid ticket for 2 s
is "$(api /version "${me[@]}" -i)" "HTTP/1.1 500*cannot be checked*" "which the answer says"
unit node1 start quorate-cfsd
soon 30 200 "it is accepted again" code
