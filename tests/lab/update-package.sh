#!/bin/bash
# pvecm rolling-update --package with real apt and dpkg. Each node has an empty package database of its own, and installs
# into /run. The package is small, and its pvecm runs that of this build. tests/host/update-package.sh uses the real one.
# "short" leaves out the failures during an update, and most refusals.
# shellcheck disable=SC2016 # the hosts expand these
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
is_short=${2:-}
lab_up 3 --profile steady

private='/etc/apt /etc/dpkg /var/lib/dpkg /var/lib/apt /var/cache/apt'
files=/var/lib/vz/packages # only node1 has them

# build NAME VERSION [FIELD...]: makes $files/NAME.deb. Files in /run of a node make its checks or its postinst fail.
build() {
    on node1 sh -ec 'mkdir -p "$0/tree/DEBIAN" "$0/tree/usr/bin"; cd "$0"; name=$1 version=$2; shift 2
        printf "%s\n" "Package: quorate" "Version: $version" "Architecture: $(dpkg --print-architecture)" \
            "Maintainer: Test <test@example.org>" "Description: test" "$@" | tac | sort -t: -usk1,1 > tree/DEBIAN/control
        printf "%s\n" "#!/bin/sh -e" "test ! -e /run/postinst-fails" \
            "echo \$(hostname) $version \$(pgrep -c qemu-system) >> /mnt/shared/installed" > tree/DEBIAN/postinst
        printf "%s\n" "#!/bin/sh" "test ! -e /run/checks-fail || { cat /run/checks-fail; exit 1; }" \
            "test ! -e /run/needs-library || dpkg -s library > /dev/null 2>&1 || exit 127" \
            "exec $(command -v pvecm) \"\$@\"" > tree/usr/bin/pvecm
        head -c 1500000 /dev/urandom > tree/usr/bin/padding
        chmod 755 tree/DEBIAN tree/DEBIAN/postinst tree/usr/bin/pvecm
        dpkg-deb -Znone --build tree "$name.deb" > /dev/null' $files "$@"
}
update() { on node1 sh -c 'cd "$0" && pvecm rolling-update --package "$@" 2>&1; echo "exit $?"' $files "$@"; }
versions() { local node; for node in $(lab_nodes); do on "$node" dpkg-query -W -f '${Version} ' quorate; done | xargs; }
copies() { local node; for node in $(lab_nodes); do on "$node" sh -c 'ls /var/lib/quorate/update-packages 2> /dev/null'; done | wc -l; }
as_admin() { on node1 curl -ks -H "Authorization: PVEAPIToken=updater@pve!test=$secret" "https://localhost:8006/api2/json$1" "${@:2}"; }

for node in $(lab_nodes); do
    on "$node" sh -ec 'for directory in $0; do mount -t tmpfs -o mode=755 none "$directory"; done
        mkdir -p /run/installed /etc/apt/apt.conf.d /etc/apt/preferences.d /var/lib/dpkg/updates /var/lib/dpkg/info /var/log/apt
        touch /var/lib/dpkg/status
        printf "%s\n" "instdir /run/installed" force-script-chrootless > /etc/dpkg/dpkg.cfg' "$private"
    ok "$node has its own package database" || exit
done
build old 0.5.0 && build new 0.5.1 && on node1 cp $files/old.deb /mnt/shared/old.deb; ok "the packages are built" || exit
for node in $(lab_nodes); do on "$node" dpkg -i /mnt/shared/old.deb > /dev/null; done
on node1 rm /mnt/shared/installed
guest_create_idle node2 100 > /dev/null && on node2 ha-manager add vm:100 && within 120 ha_has_started node2 100
ok "an HA VM runs" || exit

# --- refusals ---------------------------------------------------------------------------------------
secret=$(on node1 sh -c 'pveum user add updater@pve && pveum acl modify / --users updater@pve --roles Administrator &&
    pveum user token add updater@pve test --privsep 0 --output-format json' | jq -r .value)
is "$(as_admin /cluster/rolling-update -d package=$files/new.deb -d dry-run=1)" "*only root@pam may give a package*" \
    "an administrator cannot give a package"
on node3 sh -c 'echo "{\"findings\": [{\"severity\": \"fault\", \"text\": \"A VM would not start\"}]}" > /run/checks-fail'
is "$(update new.deb)" "*nothing was changed: node3: the package's checks have failed: A VM would not start*exit 1" \
    "a check that fails on one node stops the update before the first node"
on node3 rm /run/checks-fail
same "$(versions), $(copies)" "0.5.0 0.5.0 0.5.0, 0" "nothing is installed, and no copy is left"

if [ -z "$is_short" ]; then
    build lower 0.3.0; build other 1.0 'Package: other'; build foreign 0.5.1 'Architecture: s390x'
    build unmet 0.5.1 'Depends: absent (>= 2)'
    on node1 sh -c 'cd "$0"; echo text > text.deb; head -c 1000000 new.deb > cut.deb; mkfifo pipe.deb' $files
    while read -r file message; do
        is "$(update "$file")" "*$message*exit [!0]*" "$file is refused"
    done << 'END'
missing.deb  No such file
pipe.deb     not a regular file
text.deb     not a Debian package
other.deb    is the package 'other'
cut.deb      node2: *package
foreign.deb  is for s390x
lower.deb    older than the installed 0.5.0
old.deb      already installed
unmet.deb    Depends: absent (>= 2)
END
    on node2 apt-mark hold quorate > /dev/null
    is "$(update new.deb)" "*node2*apt-mark unhold*exit [!0]*" "so is a held package"
    on node2 sh -c 'apt-mark unhold quorate > /dev/null; touch /var/lib/dpkg/updates/0000'
    is "$(update new.deb)" "*node2*dpkg --configure -a*exit [!0]*" "and a node whose dpkg was interrupted"
    on node2 rm /var/lib/dpkg/updates/0000
    is "$(update new.deb --command true)" "*cannot be combined*exit 255" "so is a package with a command"
    for route in update-package update-package-data; do
        is "$(as_admin "/nodes/node2/$route?id=$(cat /proc/sys/kernel/random/uuid)" -i)" "HTTP/1.1 403*" "only root can use $route"
    done
    is "$(on node1 pvesh delete /nodes/node2/update-package --id .. 2>&1)" "*expected a UUID*" "an ID is not a path"
    on node1 sh -c 'echo "efidisk0: local:199/vm-199-disk-0.raw" > /etc/pve/qemu-server/199.conf'
    is "$(update new.deb --dry-run 1)" "*node2*Quorate 0.5.0 -> 0.5.1*Note: ?efi? *VM 100*migrate to*node3*node1*exit 0" \
        "a dry run shows the versions and the upgrade notes"
    on node1 rm /etc/pve/qemu-server/199.conf
    same "$(versions), $(copies)" "0.5.0 0.5.0 0.5.0, 0" "none of these has changed anything"
    is "$(on node1 pvecm rolling-update-status)" "There has been no*" "or has started an update"
fi

# --- the update -------------------------------------------------------------------------------------
is "$(update new.deb --nodes node2)" "*Quorate 0.5.0 -> 0.5.1*node2: installing the package*the update is done*exit 0" \
    "node2 gets the package from node1"
same "$(versions), $(copies)" "0.5.0 0.5.1 0.5.0, 0" "only node2 is upgraded, and no copy is left"
same "$(on node1 cat /mnt/shared/installed)" "node2 0.5.1 0" "it had no VM then"
guest_runs_on 100 node2; ok "the VM is back"

if [ -z "$is_short" ]; then
    on node3 touch /run/postinst-fails
    is "$(update new.deb)" "*node2*Skipped*node3: the update has stopped*exit 1" "node2 is skipped, and a failed installation stops the update"
    is "$(as_admin /cluster/rolling-update/resume -X POST)" "*only root@pam may resume*" "an administrator cannot resume it"
    update new.deb --dry-run 1 > /dev/null
    same "$(copies)" 2 "a dry run leaves the copies that it needs"
    copy=$(on node1 sh -c 'ls /var/lib/quorate/update-packages/*/quorate.deb')
    on node3 rm /run/postinst-fails; on node1 sh -c 'echo >> "$0"' "$copy"
    is "$(on node1 pvecm rolling-update-resume 2>&1)" "*node3: the node is updated*node1: the update has stopped*is damaged*" \
        "it resumes, and does not install a damaged copy"
    is "$(update new.deb)" "*node1: the node is updated*exit 0" "a new update completes it"
    same "$(versions)" "0.5.1 0.5.1 0.5.1" "all nodes are upgraded"
    isnt "$(on node1 ha-manager status)" "*maintenance*" "and none is in maintenance"

    build library 1 'Package: library' 'Replaces: quorate' && build next 0.6.0 'Depends: library' 'Replaces: library' &&
        on node1 sh -c 'mkdir /mnt/shared/apt && cd /mnt/shared/apt && cp "$0/library.deb" . && dpkg-scanpackages . > Packages' $files 2> /dev/null &&
        on node3 sh -c 'touch /run/needs-library; echo "deb [trusted=yes] file:/mnt/shared/apt ./" > /etc/apt/sources.list; apt-get update' &> /dev/null
    ok "the next package needs a new library"
    is "$(update next.deb --nodes node3)" "*also installs or upgrades: library*run in the node's turn*exit 0" "its checks wait for that"
    same "$(versions)" "0.5.1 0.5.1 0.6.0" "and it is installed"
fi
same "$(lab history --overlaps)" "" "no VM ran twice"
for node in $(lab_nodes); do on "$node" sh -c 'umount $0 && rm -rf /run/installed "$1"' "$private" $files; done
on node1 rm /mnt/shared/installed /mnt/shared/old.deb
