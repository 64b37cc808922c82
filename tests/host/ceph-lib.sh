# A Ceph cluster on the host `storage`.
# shellcheck shell=bash

is_active() { on "$1" pvesm status --storage "$2" | grep -qw active; } # NODE STORAGE

# One daemon of each kind. The OSD keeps its objects in memory.
ceph_start() {
    on storage test -e /run/ceph/ready || lab exec storage -- sh -e >&2 << 'END'
mkdir -p /run/ceph; cd /run/ceph; mkdir mon osd mgr mds
fsid=$(cat /proc/sys/kernel/random/uuid) address='[v2:10.77.0.254:3300,v1:10.77.0.254:6789]'
printf '%s\n' '[global]' "fsid = $fsid" "mon host = $address" 'public addr = 10.77.0.254' 'keyring = /run/ceph/keyring' \
    'mon data = /run/ceph/mon' 'osd data = /run/ceph/osd' 'mgr data = /run/ceph/mgr' 'mds data = /run/ceph/mds' \
    'osd pool default size = 1' 'osd crush chooseleaf type = 0' 'osd objectstore = memstore' 'osd op queue = wpq' \
    'osd op num shards = 1' "osd class dir = $(echo /usr/lib/*/rados-classes)" \
    'mgr module path = /run/ceph/mgr' 'mgr initial modules =' > /etc/ceph/ceph.conf
key() { name=$1; shift; ceph-authtool keyring --gen-key -n "$name" "$@"; }
touch keyring
for name in mon. client.admin osd.0 mgr.a mds.a; do
    key $name --cap mon 'allow *' --cap osd 'allow *' --cap mgr 'allow *' --cap mds 'allow *'
done
key client.vms --cap mon 'profile rbd' --cap osd 'profile rbd' --cap mgr 'profile rbd'
key client.files --cap mon 'allow r' --cap osd 'allow rw' --cap mds 'allow rw'
monmaptool --create --fsid "$fsid" --addv a "$address" monmap
ceph-mon --mkfs -i a --monmap monmap --keyring keyring; ceph-mon -i a
ceph osd new "$fsid"; ceph auth import -i keyring
ceph-osd -i 0 --mkfs --osd-uuid "$fsid"; ceph-osd -i 0; ceph-mgr -i a
printf '%s\n' 'osd pool create rbd 1' 'osd pool create meta 1' 'osd pool create data 1' 'fs new files meta data' \
    'fs set files session_timeout 30' | ceph
ceph-mds -i a; rbd pool init rbd; touch ready
END
}

add_storage() { # TYPE ID USER [options]
    on storage ceph auth get "client.$3" 2> /dev/null | lab exec node1 -- sh -c 'cat > /run/keyring' &&
        within 600 on node1 pvesm add "$1" "$2" --monhost 10.77.0.254 --username "$3" --keyring /run/keyring --content images "${@:4}" || return
    for node in $(lab_nodes); do within 600 is_active "$node" "$2" || return; done
}
