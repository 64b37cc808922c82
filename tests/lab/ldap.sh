#!/bin/bash
# Logins by a directory: OpenLDAP's own server, asked by a user that may search, encrypted and checked.
. "$(dirname "$0")/lib.sh"
[ -n "$(type -p slapd)" ] || lab_skip "slapd is not installed: tools/deps clients"
lab_up 1
url=https://127.0.0.1:8006/api2/json
login() { on node1 curl -ks "$url/access/ticket" --data-urlencode "username=$1" --data-urlencode "password=$2"; }

folder=$(mktemp -d) && chmod 755 "$folder" && mkdir "$folder/data"
end_all() { rm -rf "$folder"; lab_end; }
trap end_all EXIT
cat > "$folder/slapd.conf" << EOF
include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/inetorgperson.schema
attributetype ( 1.2.840.113556.1.4.221 NAME 'sAMAccountName' SUP name )
attributetype ( 1.2.840.113556.1.4.96 NAME 'pwdLastSet' SUP name )
attributetype ( 1.2.840.113556.1.4.8 NAME 'userAccountControl' SUP name )
modulepath /usr/lib/ldap
moduleload back_mdb
moduleload ppolicy
allow bind_anon_cred
TLSCertificateFile /etc/pve/nodes/node1/pve-ssl.pem
TLSCertificateKeyFile /etc/pve/nodes/node1/pve-ssl.key
sizelimit size.soft=500 size.hard=500 size.prtotal=unlimited
database mdb
dbnosync
suffix dc=example,dc=org
rootdn cn=admin,dc=example,dc=org
rootpw for-the-admin
directory $folder/data
access to attrs=userPassword by anonymous auth by * none
access to * by users read by * none
overlay ppolicy
EOF
person() { printf 'dn: uid=%s,ou=%s,dc=example,dc=org\nobjectClass: inetOrgPerson\nuid: %s\ncn: x\nsn: x\nuserPassword: %s\n\n' "$1" "$2" "$1" "$3"; }
{
    printf 'dn: dc=example,dc=org\nobjectClass: organization\nobjectClass: dcObject\no: x\ndc: example\n\n'
    printf 'dn: ou=%s,dc=example,dc=org\nobjectClass: organizationalUnit\n\n' staff guests
    person ada staff for-ada; person bob guests for-bob; person kim staff for-kim; person search staff for-search
} > "$folder/people.ldif"
on node1 slapadd -f "$folder/slapd.conf" -l "$folder/people.ldif"
on node1 slapd -f "$folder/slapd.conf" -h ldap://127.0.0.1:3890 -d 0 > "$folder/log" 2>&1 &
within 10 on node1 ldapwhoami -x -H ldap://127.0.0.1:3890
ok "the directory is there"

realm() { on node1 pveum realm "$1" corp "${@:2}" 2>&1; }
where=(--type ldap --server1 127.0.0.1 --port 3890 --base_dn dc=example,dc=org --user_attr uid)
search=(--bind_dn "uid=search,ou=staff,dc=example,dc=org" --password for-search --check-connection 1)
! realm add "${where[@]}" "${search[@]}" > /dev/null; ok "a new realm does not accept a certificate of an unknown CA"
mkdir "$folder/ca" && on node1 cp /etc/pve/pve-root-ca.pem "$folder/ca/lab.pem"
realm add "${where[@]}" "${search[@]}" --capath "$folder/ca" && realm delete; ok "but one of a CA in its directory"
where+=(--mode ldap)
is "$(realm add "${where[@]}" --bind_dn uid=search,ou=staff,dc=example,dc=org --password wrong --check-connection 1)" "*Invalid credentials*" "a realm that does not work is not made if one asks for that"
realm add "${where[@]}" --bind_dn uid=search,ou=staff,dc=example,dc=org --password for-search --check-connection 1
ok "one that works is"
on node1 pveum user add ada@corp
is "$(login ada@corp for-ada)" '*"ticket":"PVE:ada@corp:*' "who is in the directory logs in with the password there"
is "$(login ada@corp for-bob)" "*authentication failure*" "with no other"
is "$(login ada@corp "")" "*authentication failure*" "nor with none, which the directory itself takes for a greeting"
is "$(login bob@corp for-bob)" "*authentication failure*" "who is no user here stays out"
on node1 pveum user add 'a*@corp'
is "$(login 'a*@corp' for-ada)" "*authentication failure*" "a name is no pattern"
on node1 pveum user add bob@corp
realm modify --filter '(!(uid=bob))'
is "$(login bob@corp for-bob)" "*authentication failure*" "the filter holds"

realm modify --mode ldap+starttls
is "$(login ada@corp for-ada)" "*authentication failure*" "a server that nobody vouches for gets no password"
realm modify --capath /etc/pve/pve-root-ca.pem
is "$(login ada@corp for-ada)" '*"ticket":"PVE:ada@corp:*' "one with a good certificate does"
isnt "$(on node1 cat /etc/pve/domains.cfg)" "*for-search*" "the password to search with is not where everybody reads"

# --- who is in stays as long as the directory has him as he was
at_admin() { on node1 "$1" -x -H ldap://127.0.0.1:3890 -D cn=admin,dc=example,dc=org -w for-the-admin "${@:2}"; }
ticket_of() { login "$1" "$2" | grep -o 'PVE:[^"]*'; }
on node1 pveum user add kim@corp
ticket=$(ticket_of kim@corp for-kim)
is "$(ticket_of kim@corp "$ticket")" 'PVE:kim@corp:????????:????????::*' "a ticket renews itself, and tells since when she is in"
sleep 1 # such times count in seconds
at_admin ldappasswd -s for-kim-alone uid=kim,ou=staff,dc=example,dc=org
is "$(login kim@corp "$ticket")" "*invalid PVE ticket*" "not when the password was changed in the directory"
ticket=$(ticket_of kim@corp for-kim-alone) ticket=$(ticket_of kim@corp "$ticket")
is "$ticket" 'PVE:kim@corp:*' "the new one lets her in again"
on node1 pkill -STOP slapd
is "$(login kim@corp "$ticket")" '*"ticket":"PVE:kim@corp:*' "who is in stays while the directory is away"
on node1 pkill -CONT slapd
at_admin ldapdelete uid=kim,ou=staff,dc=example,dc=org
is "$(login kim@corp "$ticket")" "*invalid PVE ticket*" "but not when it has her no more"

# --- entries as Active Directory has them. This server takes no NAME@DOMAIN for a login: the ticket is made by hand.
on node1 pveum realm add win --type ad --domain example.org --server1 127.0.0.1 --port 3890 --capath /etc/pve/pve-root-ca.pem \
    --bind_dn uid=search,ou=staff,dc=example,dc=org --password for-search
on node1 pveum user add joe@win
plain=$(printf 'PVE:joe@win:%08X' $((EPOCHSECONDS - 60)))
ticket=$plain::$(on node1 sh -c "printf %s '$plain' | openssl dgst -sha256 -sign /etc/pve/priv/authkey.key | base64 -w 0")
renews() { # FLAGS SECONDS: with these flags of the account, and a password so old
    { person joe staff x | head -n -1; echo "objectClass: extensibleObject"; echo "sAMAccountName: joe"
      echo "userAccountControl: $1"; echo "pwdLastSet: $((EPOCHSECONDS - $2 + 11644473600))0000000"; } > "$folder/joe.ldif"
    at_admin ldapadd -f "$folder/joe.ldif" > /dev/null
    login joe@win "$ticket"
    at_admin ldapdelete uid=joe,ou=staff,dc=example,dc=org
}
is "$(renews 512 3600)" '*"ticket":"PVE:joe@win:*' "Active Directory: a ticket renews itself"
is "$(renews 512 0)" "*invalid PVE ticket*" "not with a new password"
is "$(renews 514 3600)" "*invalid PVE ticket*" "nor of an account that is disabled"
is "$(login joe@win "$ticket")" "*invalid PVE ticket*" "or gone"

# --- users and groups are taken from it, more than it tells at once
{
    for n in $(seq 600); do person "many$n" guests x; done
    printf 'dn: cn=ops,dc=example,dc=org\nobjectClass: groupOfNames\n'
    printf 'member: UID=%s, ou=%s,dc=example,dc=org\n' Ada staff many600 guests
} > "$folder/more.ldif"
at_admin ldapadd -f "$folder/more.ldif" > /dev/null
users() { on node1 cat /etc/pve/user.cfg; }
on node1 pveum acl modify /vms --users kim@corp --roles PVEAuditor
on node1 pveum user token add kim@corp ci > /dev/null
before=$(users)
is "$(realm sync)" "*specify users, groups or both*" "a sync is told what to take"
realm modify --sync-defaults-options scope=both --sync_attributes firstname=uid
is "$(realm sync --dry-run --remove-vanished entry)" "*'many600@corp': added*'kim@corp': not in the directory, removed*" "a dry run tells"
same "$(users)" "$before" "and changes nothing"
realm sync --enable-new 0 > /dev/null
is "$(users)" "*user:ada@corp:1:0:ada:x:*user:kim@corp:*user:many600@corp:0:*group:ops-corp:ada@corp,many600@corp:*" "users and groups come, and nobody goes"
realm modify --filter '(uid=nobody)'
is "$(realm sync --remove-vanished entry)" "*returned no users*" "a wrong filter does not remove everybody"
realm modify --delete filter
at_admin ldapdelete cn=ops,dc=example,dc=org
realm sync --remove-vanished entry > /dev/null
same "$(on node1 grep -h 'kim@corp\|ops-corp' /etc/pve/user.cfg /etc/pve/priv/token.cfg)" "" "who is gone there goes if one says so, with tokens and permissions"

# It stands still: those who wait for it keep nobody out who is in, wherever they come from.
ticket=$(login ada@corp for-ada | grep -o 'PVE:ada@corp:[^"]*')
on node1 pkill -STOP slapd
on node1 sh -c 'for i in $(seq 40); do for from in 2 3; do
    curl -ks --interface 127.0.0.$from https://127.0.0.1:8006/api2/json/access/ticket -d username=ada@corp -d password=x &
    done; done > /dev/null; sleep 1'
is "$(on node1 curl -ks -m 2 -b "PVEAuthCookie=$ticket" "$url/version")" '*"version"*' "a directory that hangs holds up its own logins alone"
on node1 pkill -CONT slapd
