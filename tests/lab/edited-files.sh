#!/bin/bash
# Files as people write them: another spelling gives the same result, an ambiguous line affects nothing
# else and survives the next write, and the command that shows the file names it.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"

put() { on node1 bash -c 'mkdir -p "${0%/*}" && printf "$1" > "$0"' "$1" "$2"; } # PATH PRINTF-FORMAT
get() { on node1 pvesh get "$1" --output-format json 2> /dev/null | jq -c "$2"; }
warnings() { { on node1 "$@" > /dev/null; } 2>&1; }

lab_up 1 --profile steady

put /etc/pve/qemu-server/401.conf '\xef\xbb\xbfMemory = 64\r\n  name : db \r\n\r\n#[old]\r\nmemory: 4096\r\nsnaptime: 1'
same "$(get /nodes/node1/qemu/401/config '[(.memory | tonumber), .name]')" '[64,"db"]' "VM: a commented-out snapshot does not count"
is "$(warnings qm config 401)" '*line 4*old*' "qm config names it"
on node1 qm set 401 --cores 2 > /dev/null
same "$(get /nodes/node1/qemu/401/config '[(.memory | tonumber), .cores]')" '[64,2]' "nor after a write"
is "$(on node1 cat /etc/pve/qemu-server/401.conf)" '*memory: 4096*' "which keeps its lines"

put /etc/pve/storage.cfg 'DIR: local\n\tPath: /var/lib/vz\n\tcontent ISO, images\n\n#dir: nas\n\tpath /mnt/nas\n\tshared 1\n'
same "$(get /storage/local '[.path, .shared]')" '["/var/lib/vz",null]' "storage.cfg: a commented-out storage does not make another shared"
is "$(warnings pvesm status)" "*line 6*/mnt/nas*" "pvesm status names its lines"

put /etc/pve/ha/resources.cfg 'vm: 401\n\tState: Ignored\n\tmax-restart 2\n\tfailbck 0\n\n#vm: 402\n\tmax_relocate 7\n'
same "$(get /cluster/ha/resources/vm:401 '[.state, .max_restart, .max_relocate != 7]')" '["ignored",2,true]' "resources.cfg"
is "$(warnings ha-manager config)" "*failbck*line 7*" "ha-manager config names an unknown key and the stray line"
is "$(warnings ha-manager status)" "*failbck*line 7*" "so does ha-manager status"

put /etc/pve/ha/rules.cfg 'node-affinity: home\n\tresources vm:401\n\tnodes node1\n\tstrict maybe\n\nnode-afinity: typo\n\tnodes node1\n'
is "$(warnings ha-manager rules config)" "*strict maybe*rule 'typo'*" "rules.cfg: a bad flag and a bad type are named"
put /etc/pve/ha/groups.cfg 'group: front\n\tnode node1\n'
is "$(warnings ha-manager groupconfig)" "*'node node1'*" "groups.cfg: an unknown key is named"

put /etc/pve/ha/fence.cfg 'our devices\nDevice a fence_dummy\nconnect a node=node1\ndevice b:1 fence_dummy\nconnect b:1 node=node1\nconect b:2 node=node1\n'
is "$(on node1 ha-manager status 2> /dev/null | grep 'fencing node1')" "fencing node1: a NOT TESTED, not used; *line 1*line 6*" \
    "fence.cfg: a faulty line disables only the device that it names"

put /etc/pve/replication.cfg 'local: 401-0\n\tTarget: node2\n\tschedule *-02-30\n\tratte 5\n'
is "$(warnings pvesr list)" "*ratte*never runs*" "replication.cfg: an unknown key and a date that does not exist are named"
is "$(warnings pvesr update 401-0 --schedule '*-04-31')" "*never occurs*" "such a schedule is refused"
is "$(warnings pvesr update 401-0 --schedule 2020-01-01)" "*never occurs*" "as is one that is over"

put /etc/pve/datacenter.cfg 'Keyboard = de\r\nmax-workers: 3\r\nconsole html5\r\nha: shutdown_policy=migrat\r\n'
same "$(get /cluster/options '[.keyboard, .max_workers]')" '["de",3]' "datacenter.cfg"
is "$(warnings pvesh get /cluster/options)" "*line 3*console html5*line 4*migrat*" "its faulty lines are named"

put /etc/pve/nodes/node1/config ' Ballooning-Target = 70\r\nwake up\r\n'
same "$(get /nodes/node1/config '."ballooning-target"')" 70 "node config"
is "$(warnings pvesh get /nodes/node1/config)" "*line 2*wake up*" "its faulty line is named"

put /etc/network/interfaces 'auto vmbr5\niface vmbr5\n\taddress 10.9.5.1/24\n\n\tbridge-ports none\n\n#iface vmbr6 inet manual\n\tmtu 9000\n'
same "$(get /nodes/node1/network/vmbr5 '[.type, .cidr, .mtu]')" '["bridge","10.9.5.1/24",null]' "interfaces"
is "$(warnings pvesh get /nodes/node1/network)" "*line 8*mtu 9000*" "an option without a stanza is named"
put /etc/network/interfaces.d/more 'iface vmbr0\n\tbridge-ports eth0\n'
is "$(warnings pvesh set /nodes/node1/network/vmbr0 --type bridge --comments uplink)" "*configured in /etc/network/interfaces.d/more*" \
    "an interface of an included file gets no second stanza"

# --- another encoding
encode() { on node1 sh -c 'iconv -f UTF-8 -t "$1" "$0" > /run/encoded && cat /run/encoded > "$0"' "$1" "$2"; } # PATH ENCODING
digest() { on node1 sha256sum "$1"; }
remedy() { warnings "$@" | sed -n 's/.*convert the file: //p' | head -1; }
login() { on node1 curl -ksf --noproxy '*' -m 60 https://127.0.0.1:8006/api2/json/access/ticket -d "username=$1" -d "password=$2" > /dev/null; }

vm=/etc/pve/qemu-server/402.conf
put $vm '#B\xfcro\nmemory: 64\n'
before=$(digest $vm)
is "$(warnings qm config 402)" "*402.conf*UTF-8*line 1*iconv*" "a comment in Latin-1 is reported"
on node1 qm start 402 2> /dev/null; ok "the VM starts with it"
! on node1 qm set 402 --cores 2 &> /dev/null && [ "$(digest $vm)" = "$before" ]; ok "a change would lose the letter, and is refused"
on node1 sh -c "$(remedy qm set 402 --cores 2)" && on node1 qm set 402 --cores 2 > /dev/null
same "$(get /nodes/node1/qemu/402/config '.description | rtrimstr("\n")')" '"Büro"' "the printed command converts the file"

on node1 sh -ec 'qm create 403 --memory 32 --scsi0 local:0.01,format=raw "$@"' - "${guest_idle[@]}" > /dev/null &&
    on node1 sh -ec 'sed -i "1i #$0" /etc/pve/qemu-server/403.conf; printf "[PENDING]\ncores: 2\n" >> /etc/pve/qemu-server/403.conf; qm start 403' $'\xef\xbf\xbd'
same "$(get '/nodes/node1/qemu/403/pending' '.[] | select(.key == "cores") | .value')" 2 "a valid file with U+FFFD starts with its pending changes"

put /etc/pve/ha/resources.cfg '# B\xfcro\n\nvm: 401\n\tstate ignored\n\tcomment M\xfcller\n'
on node1 ha-manager set 401 --max_restart 3 2> /dev/null &&
    on node1 iconv -f WINDOWS-1252 -t UTF-8 -o /run/resources.cfg /etc/pve/ha/resources.cfg && on node1 cp /run/resources.cfg /etc/pve/ha
is "$(on node1 cat /etc/pve/ha/resources.cfg)" "*Büro*Müller*max_restart 3*" "a change of another line keeps the bytes of comments"

on node1 sh -ec 'qm stop 403; cp /etc/pve/storage.cfg /run/storage.cfg; printf "\ndir: b\374ro\n\tpath /var/lib/vz/b\374ro\n" >> /etc/pve/storage.cfg'
is "$(on node1 qm start 403 2>&1) $(on node1 qm status 403)" "*storage.cfg*UTF-8*iconv*running" "a VM starts with the last good storage.cfg, and a warning"
on node1 sh -ec 'cp /run/storage.cfg /etc/pve; qm stop 403; qm destroy 403' > /dev/null

on node1 pveum user add ada@pve --password long-enough --firstname Jörg
for case in "storage.cfg UTF-16 pvesm set local --bwlimit default=1" "user.cfg WINDOWS-1252 pveum user list" "ha/resources.cfg UTF-16 ha-manager config" \
    "nodes/node1/qemu-server/402.conf UTF-16LE qm config 402"; do
    read -r file encoding command <<< "$case"
    read -ra command <<< "$command"
    [ "$file" != user.cfg ] || on node1 sed -i 's/J%C3%B6rg/Jörg/' /etc/pve/user.cfg
    before=$(digest "/etc/pve/$file")
    encode "/etc/pve/$file" "$encoding"
    ! on node1 "${command[@]}" &> /dev/null; ok "$file in $encoding: ${command[*]} fails"
    is "$(findings node1 any "file=$file" reason)" "*UTF-8*iconv -f $encoding *" "the verdict names the encoding"
    [ "$file" != user.cfg ] || { ! login ada@pve long-enough; ok "the file grants nothing"; }
    on node1 sh -c "$(remedy "${command[@]}")"
    same "$(digest "/etc/pve/$file")" "$before" "the printed command restores it"
done
encode /etc/pve/priv/shadow.cfg UTF-16
finding=$(findings node1 config-file file=priv/shadow.cfg reason)
is "$finding" "*UTF-8*iconv -f UTF-16 *" "the verdict names the encoding of the passwords' file"
on node1 sh -c "iconv ${finding#*iconv }"
login ada@pve long-enough; ok "and its command lets users log in again"
encode $vm UTF-16
is "$(on node1 qm list)" "*402*running*" "a VM with such a file is listed"
on node1 qm stop 402; ok "it can be stopped"
is "$(on node1 qm start 402 2>&1) / $(on node1 qm destroy 402 2>&1)" "*UTF-8*iconv* / *UTF-8*iconv*" "but not started or destroyed"
on node1 rm $vm
