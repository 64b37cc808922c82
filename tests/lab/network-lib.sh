# shellcheck shell=bash
# For tests that run ifupdown or ifupdown2 inside lab hosts, after lib.sh. The two packages conflict and would manage
# this machine's own network, so they are only unpacked, into the build directory.

network_packages=$(realpath "$QUORATE_BUILD")/network-packages
network_source=$(realpath "$(dirname "${BASH_SOURCE[0]}")/../..")

network_download() { (cd "$1" && apt-get download -qq "${@:2}" ifupdown ifupdown2 bridge-utils ifenslave 2> /dev/null); }

# network_unpack: before lab_up
network_unpack() {
    local work package root
    [ ! -d "$network_packages" ] || return 0
    work=$(mktemp -d "$network_packages.XXXXXX")
    # The machine's package lists may be missing or out of date.
    if ! network_download "$work" && ! { mkdir -p "$work/lists/partial" &&
        apt-get update -qq -o "Dir::State::Lists=$work/lists" -o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache= > /dev/null 2>&1
        network_download "$work" -o "Dir::State::Lists=$work/lists" -o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache=; }; then
        rm -r "$work"
        lab_skip "apt cannot download ifupdown and ifupdown2"
    fi
    rm -rf "$work/lists"
    for package in ifupdown ifupdown2 bridge-utils ifenslave; do
        root=$work/ifupdown
        [ $package != ifupdown2 ] || root=$work/ifupdown2
        dpkg -x "$work/$package"_*.deb "$root"
        cp -a "$root"/{sbin,lib} "$root/usr/" 2> /dev/null
    done
    chmod +x "$work/ifupdown2/usr/share/ifupdown2/__main__.py"
    python3 -m compileall -q "$work/ifupdown2" > /dev/null
    mv -T "$work" "$network_packages" 2> /dev/null || rm -r "$work"
}

# network_install NODE ifupdown|ifupdown2: for this boot of this host
network_install() {
    # shellcheck disable=SC2016 # for the host
    on "$1" sh -ec 'for dir in sbin lib share; do mount -t overlay -o "lowerdir=$0/usr/$dir:/usr/$dir" overlay /usr/$dir; done
        mkdir -p /var/tmp/network
        for dir in /etc/iproute2/rt_tables.d /var/tmp/network; do [ ! -d $dir ] || mount -t tmpfs none $dir; done
        cd /etc/network; cp -a "$0"/etc/network/. .; rm -f if-*.d/resolved
        mkdir -p /run/network if-down.d
        for phase in pre-up up post-down; do install -D "$1/quorate-devices" if-$phase.d/00-quorate-devices; done
        ! command -v ifreload > /dev/null || ifreload -a' "$network_packages/$2" "$network_source/packaging/network"
}

has_address() { on "$1" ip -br address show dev "$2" up 2> /dev/null | grep -q " $3 "; } # NODE INTERFACE CIDR
