"""Findings about storages, security settings, and damaged files."""
import time
from pathlib import Path

from finding_proof import (NODES, case, config_of, current, dir_storage, edit, expect, idle_vm, lab, needs, notifications,
                           on, see, undo, write)

STATE = "/var/lib/quorate"

# ------------------------------------------------------------------ storages


@case("vms", "storage", "storage-trusted")
def share():
    on("node1", "pvesm set nfs --trusted 1")
    see("storage-trusted", storage="nfs").fix()
    lab("server", "kill", "nfs")
    found = see("storage", storage="nfs", node="node3")
    found.run_named("pvesm status", "node3")
    lab("server", "start", "nfs")
    found.ends()


@case("vms", "storage-is-shared", "storage-not-shared", "storage-not-shared/images")
def storage_sharing():
    dir_storage("forgot", "/mnt/shared/forgot")
    for name, content in (("own", "images"), ("isos", "iso")):
        for node in NODES:
            on(node, f"mkdir /var/lib/vz/{name}; touch /var/lib/vz/{name}/data")
        dir_storage(name, f"/var/lib/vz/{name}", f"--content {content}")
        for node in NODES:
            on("node1", f"pvesm adopt {name} --node {node} --force 1")
        on("node1", f"pvesm set {name} --shared 1")
    see("storage-is-shared", storage="forgot").fix()
    see("storage-not-shared/images", storage="own").fix()
    see("storage-not-shared", storage="isos").fix()


@case("vms", "storage-space/shared")
def full_share():
    path = "/var/lib/vz/full"
    on("node3", f"mount --mkdir -t tmpfs -o size=1m full {path}")
    on("node3", f"pvesm add dir full --path {path} --nodes node3 --shared 1; ! cat /dev/zero > {path}/filler")
    undo("node3", "pvesm remove full")
    found = see("storage-space/shared", subject="full")
    on("node3", f"rm {path}/filler")
    found.ends()


@case("vms", "storage-medium")
def other_medium():
    insert = "mount --mkdir -t tmpfs medium /var/lib/vz/medium"
    on("node1", insert)
    dir_storage("medium", "/var/lib/vz/medium", "--content images --nodes node1")
    on("node1", f"pvesm alloc medium 999 '' 1M; umount -l /var/lib/vz/medium; {insert}")
    found = see("storage-medium", storage="medium")
    found.run_named("pvesm adopt")
    found.ends()


@case("files", "storage-unmarked")
def unmarked():
    on("node1", r"printf '\ndir: typed\n\tpath /var/lib/vz/typed\n\tcontent images\n\tnodes node1\n'"
                " >> /etc/pve/storage.cfg")
    undo("node1", "pvesm remove typed")
    found = see("storage-unmarked", storage="typed")
    found.run_named("pvesm adopt")
    found.ends()


@case("vms", "storage-links", "storage-links/refused")
def links():
    link = "/var/lib/vz/linked/images/999/link.raw"
    dir_storage("linked", "/var/lib/vz/linked", "--content images --nodes node2")
    create = f"mkdir -p {Path(link).parent}; truncate -s 1M /var/lib/vz/outside; ln -s /var/lib/vz/outside {link}"
    on("node2", f"pvesm alloc linked 999 '' 1M; {create}")
    found = see("storage-links", storage="linked")
    on("node2", f"rm {link}")
    found.ends()
    on("node2", f"pvesm set linked --trusted 0; {create}")
    found = see("storage-links/refused", storage="linked")
    found.run_named("pvesm approve", PATH=link)
    found.ends(becomes="storage-links")


# ------------------------------------------------------------------ security


@case("vms", "unencrypted", "unencrypted/replication")
def unencrypted():
    on("node1", "pvesh set /cluster/options --migration type=insecure,network=10.77.0.0/24 --migration_unsecure 1 "
                "--replication type=insecure")
    undo("node1", "pvesh set /cluster/options --delete migration,replication")
    see("unencrypted").run().ends(becomes="unencrypted/replication")
    see("unencrypted/replication").fix()
    expect("10.77.0.0/24" in on("node2", "cat /etc/pve/datacenter.cfg"), "the command has removed the migration network")


@case("vms", "unencrypted-realm", "unverified-realm")
def realms():
    needs("slapd")
    write("node1", "/run/slapd/conf", "TLSCertificateFile /etc/pve/local/pve-ssl.pem\n"
          "TLSCertificateKeyFile /etc/pve/local/pve-ssl.key\npidfile /run/slapd/pid\n")
    on("node1", "slapd -f /run/slapd/conf -h ldap://10.77.0.1:3890")
    undo("node1", "kill $(cat /run/slapd/pid)")
    for row, name, options in (("unencrypted-realm", "plain", "--mode ldap"),
                               ("unverified-realm", "trusting", "--verify 0")):
        on("node1", f"pveum realm add {name} --type ldap --server1 10.77.0.1 --port 3890 --base_dn dc=example "
                    f"--user_attr uid --capath /etc/pve/pve-root-ca.pem {options}")
        see(row, name=name).fix()


def make_certificate(node, name, hours_left):
    """Creates /run/NAME.pem for the key /run/NAME.key, which it creates if there is none."""
    end = time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime(time.time() + 3600 * hours_left))
    write(node, f"/run/{name}.template",
          f'cn = {node}\nactivation_date = "2020-01-01 00:00:00 UTC"\nexpiration_date = "{end}"\ntls_www_server\n')
    on(node, f"""cd /run; [ -e {name}.key ] || certtool --generate-privkey --key-type ecdsa --outfile {name}.key
        certtool --generate-self-signed --load-privkey {name}.key --template {name}.template --outfile {name}.pem""")


@case("files", "certificate", "certificate/urgent", "certificate/expired")
def custom_certificate():
    make_certificate("node3", "new", 24 * 365)
    undo("node3", "pvenode cert delete")
    for row, hours_left in (("certificate", 24 * 20), ("certificate/urgent", 24 * 3), ("certificate/expired", -1)):
        make_certificate("node3", "old", hours_left)
        on("node3", "cp /run/old.key /etc/pve/local/pveproxy-ssl.key; cp /run/old.pem /etc/pve/local/pveproxy-ssl.pem")
        current.received = len(notifications())
        see(row, node="node3", cause="custom").fix(CERTIFICATE="/run/new.pem", KEY="/run/new.key")


@case("alone", "certificate")
def node_certificate():
    on("node3", """cd /etc/pve; openssl x509 -x509toreq -in local/pve-ssl.pem -key local/pve-ssl.key -out /run/short.csr
        openssl x509 -req -in /run/short.csr -CA pve-root-ca.pem -CAkey priv/pve-root-ca.key -set_serial 9 -days 20 \\
            -out /run/short.pem; cp /run/short.pem local/pve-ssl.pem""")
    see("certificate", node="node3", file="pve-ssl.pem").fix()


# ------------------------------------------------------------------ files


@case("files", "config-file", "config-file/doubtful", "config-reference/vm")
def mistakes():
    vm = idle_vm("node1")
    file = config_of(vm).removeprefix("/etc/pve/")
    for row, line in (("config-file", "cores: many"), ("config-file/doubtful", "colour: red")):
        edit("node1", config_of(vm), f"$a {line}")
        see(row, file=file).fix()
    edit("node1", config_of(vm), "$a ide2: nowhere:iso/a.iso,media=cdrom")
    found = see("config-reference/vm", file=file)
    found.run_named("pvecm history")
    edit("node1", config_of(vm), "/^ide2/d")
    found.ends()


@case("files", "config-reference")
def missing_user():
    on("node1", "pveum group add staff")
    edit("node1", "/etc/pve/user.cfg", "$a acl:1:/:nobody@pve:PVEAuditor:")
    found = see("config-reference", file="user.cfg")
    edit("node1", "/etc/pve/user.cfg", "/nobody@pve/d")
    found.ends()


@case("files", "fence-device/invalid", "fence-device/doubtful")
def fence_file():
    path = "/etc/pve/ha/fence.cfg"
    write("node1", path, "# no devices\n")
    undo("node1", f"rm {path}")
    for row, line in (("fence-device/invalid", "device"),
                      ("fence-device/doubtful", "device ipmi fence_ipmilan\nconnect ipmi node=node9")):
        write("node1", path, f"# no devices\n{line}\n")
        see(row).fix()


@case("files", "damaged-record", "damaged-record/node", "newer-record", "obsolete-membership-record")
def records():
    def removed(row, path, text, name):
        write("node2", path, text)
        found = see(row, name=name)
        on("node2", f"rm {path}")
        found.ends()

    removed("damaged-record", "/etc/pve/priv/cluster-shutdown.json", '{"st', "priv/cluster-shutdown.json")
    removed("damaged-record/node", f"{STATE}/join.json", '{"st', f"{STATE}/join.json")
    removed("newer-record", f"{STATE}/twins/999.json", '{"format-version":99}', f"{STATE}/twins/999.json")
    write("node2", f"{STATE}/join.json",
          '{"step":"request","host":"127.0.0.1","fingerprint":"00","node":"node2","secret":"old","leaves":true}')
    see("obsolete-membership-record").fix()


@case("files", "acceptances-unknown")
def damaged_acceptances():
    write("node1", "/etc/pve/priv/accepted-findings.json", "{")
    found = see("acceptances-unknown")
    on("node1", "rm /etc/pve/priv/accepted-findings.json")
    found.ends()


@case("files", "backups-unknown")
def unreadable_backup_record():
    path = "/etc/pve/backup-success.json"
    on("node1", f"rm -f {path}; mkdir {path}")
    found = see("backups-unknown")
    on("node1", f"rmdir {path}")
    found.ends()


@case("files", "upgrade")
def upgrade_note():
    edit("node1", "/etc/pve/datacenter.cfg", "$a pve-compat: 1")
    found = see("upgrade", view="pvecm doctor --upgrade-from 0.5.0", name="pve-compat")
    edit("node1", "/etc/pve/datacenter.cfg", "/^pve-compat/d")
    found.ends()


# ------------------------------------------------------------------ the network


@case("files", "bridge-port")
def renamed_nic():
    path = "/etc/network/interfaces"
    undo("node3", f"cat /run/interfaces > {path}; ip link delete enp4s0")
    on("node3", rf"""cp {path} /run/interfaces; ip tuntap add enp4s0 mode tap; ip link set enp4s0 address 02:00:00:00:00:07
        printf 'auto vmbr8\niface vmbr8 inet manual\n\thwaddress 02:00:00:00:00:07\n\tbridge-ports enp3s0\n' >> {path}""")
    found = see("bridge-port", node="node3")
    on("node3", f"text=$(sed s/{found['name']}/{found['subject']}/ {path}); echo \"$text\" > {path}")
    found.ends()


@case("alone", "sdn")
def vnet_name_in_use():
    on("node1", """pvesh create /cluster/sdn/zones --zone inner --type simple --nodes node1
        pvesh create /cluster/sdn/vnets --vnet ten --zone inner; pvesh set /cluster/sdn""")
    undo("node1", "pvesh delete /cluster/sdn/vnets/ten; pvesh delete /cluster/sdn/zones/inner; pvesh set /cluster/sdn")
    on("node1", "systemctl stop quorate-netd; ip link delete ten; ip tuntap add ten mode tap; systemctl start quorate-netd")
    found = see("sdn", node="node1")
    on("node1", "ip link delete ten")
    found.fix()
