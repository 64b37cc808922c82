#include "monitor/upgrade_checks.h"
#include <glob.h>
#include <string.h>
#include "backup/job_fault.h"
#include "base/datacenter_cfg.h"
#include "base/section_config.h"
#include "base/text_encoding.h"
#include "base/text_lines.h"
#include "cluster/corosync_conf.h"
#include "firewall/core/file.h"
#include "guest/core/config.h"
#include "guest/core/confine_rule.h"
#include "guest/core/line_faults.h"
#include "guest/core/pending.h"
#include "ha/core/model/resource.h"
#include "ha/core/rules/rules.h"
#include "monitor/upgrade_writers.h"
#include "replication/core/job.h"
#include "storage/core/storage_fault.h"
#include "sys/file.h"

enum { NAMED_MAX = 5, FILE_MAX_BYTES = 1024 * 1024 };

#define VMS "pve/nodes/*/qemu-server/*.conf"
#define KEPT_SETTINGS                                                                              \
    "^(ha|migration):.*(tolerance|grace|profile|overcommit|reboot_wait|postcopy)="                 \
    "|^\\s+(max-loss|storage-loss|probe|depends|sync|verify-schedule|config-dir)\\s"

/* A check of a setting asks the parser that reads it, which knows all its spellings. A regular
 * expression is for the form of a line itself, and for files of other programs. */
typedef struct {
    const char *files; /* a pattern for glob(), below /etc */
    const char
        *what; /* the argument of @holds; without that, a regex whose ^ and $ match at each line */
    bool (*holds)(const char *text, const char *what);
    GPtrArray *(*find)(
        const char *root); /* instead of all that, to compare files with each other */
    bool is_not_utf8;      /* instead of @what */
} Match;

static bool
is_unencrypted(const char *text, const char *unused)
{
    return datacenter_text_is_insecure(text, "migration")
           || datacenter_text_is_insecure(text, "replication");
}

static bool
has_option(const char *text, const char *name)
{
    g_autofree char *value = datacenter_value(text, name);

    return value != NULL;
}

/* @types: a regex */
static bool
has_section(const char *text, const char *types)
{
    g_autoptr(QSectionConfig) config = q_section_config_parse(text);
    const GPtrArray *sections = q_section_config_sections(config);

    for (guint i = 0; i < sections->len; i++) {
        if (q_matches(types, q_section_type(sections->pdata[i]))) {
            return true;
        }
    }
    return false;
}

static bool
is_passive(const char *text, const char *unused)
{
    g_autoptr(CorosyncConf) conf = *text != '\0' ? corosync_conf_parse(text, nullptr) : nullptr;

    return conf != nullptr && corosync_conf_link_count(conf) > 1
           && g_str_equal(corosync_conf_link_mode(conf), "passive")
           && !corosync_conf_has_priorities(conf);
}

static bool
has_avoid_rule(const char *text, const char *unused)
{
    g_autoptr(GPtrArray) rules = ha_rules_parse(text, nullptr);

    for (guint i = 0; i < rules->len; i++) {
        const HaRule *rule = rules->pdata[i];

        if (rule->avoids && !rule->disabled) {
            return true;
        }
    }
    return false;
}

static bool
has_faulty_vm_line(const char *text, const char *unused)
{
    g_autoptr(GuestConfig) config = guest_config_parse(text);

    return guest_config_fault(config) != nullptr;
}

static bool
has_root_args(const char *text, const char *unused)
{
    g_autoptr(GuestConfig) config = guest_config_parse(text);
    g_autoptr(GuestConfig) next = guest_config_effective(config);
    const GuestSection *section = guest_config_main(config);

    return !guest_confine_check(section, section, nullptr)
           || !guest_confine_check(section, guest_config_main(next), nullptr);
}

static bool
has_confinement_off(const char *text, const char *unused)
{
    g_autoptr(GuestConfig) plain = guest_config_parse(nullptr);

    return guest_confine_was_off(guest_config_main(plain), text);
}

static bool
has_faulty_section(const char *text, const char *unused)
{
    g_autoptr(QSectionConfig) config = q_section_config_parse(text);
    const GPtrArray *sections = q_section_config_sections(config);

    for (guint i = 0; i < sections->len; i++) {
        const QSection *section = sections->pdata[i];
        const char *type = q_section_type(section);
        g_autofree char *fault = q_is_word_of("vm ct", type)           ? ha_resource_fault(section)
                                 : g_str_has_suffix(type, "-affinity") ? ha_rule_fault(section)
                                 : g_str_equal(type, "local")  ? replication_job_fault(section)
                                 : g_str_equal(type, "vzdump") ? backup_job_fault(section)
                                                               : storage_fault_find(section);

        if (fault != nullptr) {
            return true;
        }
    }
    return false;
}

/* @key: "enabled": a job is enabled. "repeat-missed": a job lacks that option. */
static bool
has_backup_job(const char *text, const char *key)
{
    g_autoptr(QSectionConfig) config = q_section_config_parse(text);
    const GPtrArray *sections = q_section_config_sections(config);
    bool standard = strcmp(key, "enabled") == 0;

    for (guint i = 0; i < sections->len; i++) {
        if (strcmp(q_section_type(sections->pdata[i]), "vzdump") == 0
            && q_section_get_bool(sections->pdata[i], key, standard) == standard) {
            return true;
        }
    }
    return false;
}

/* @regex: for "KEY: VALUE" of each option of the VM, pending ones included */
static bool
has_vm_option(const char *text, const char *regex)
{
    g_autoptr(GuestConfig) config = guest_config_parse(text);
    g_autoptr(GuestConfig) next = guest_config_effective(config);
    const GuestSection *sections[] = { guest_config_main(config), guest_config_main(next) };

    for (size_t s = 0; s < G_N_ELEMENTS(sections); s++) {
        g_autoptr(GPtrArray) keys = guest_section_keys(sections[s]);

        for (guint i = 0; i < keys->len; i++) {
            g_autofree char *line =
                g_strconcat(keys->pdata[i], ": ", guest_get(sections[s], keys->pdata[i]), NULL);

            if (q_matches(regex, line)) {
                return true;
            }
        }
    }
    return false;
}

static bool
is_firewall_enabled(const char *text, const char *unused)
{
    g_autoptr(FwFile) file = fw_file_parse(FW_FILE_CLUSTER, text);
    const FwItem *enable = g_hash_table_lookup(file->option_names, "enable");

    return enable != NULL && !q_matches("(?i)0+|no|off|false", enable->value);
}

typedef struct {
    UpgradeFrom last; /* the newest release that it applies to */
    const char *id;
    Match match;
    const char *text, *remedy;
    Match only_if; /* optional */
    Match unless;  /* optional */
} Check;

/* clang-format off */
static const Check checks[] = {
    { UPGRADE_FROM_0_5, "faulty-vm-line", { VMS, NULL, has_faulty_vm_line },
      "A VM whose file has a faulty or commented line of a disk is not started, copied or destroyed",
      "Correct or delete that line." },
    { UPGRADE_FROM_0_5, "faulty-section", { "pve/{storage,replication,jobs,ha/resources,ha/rules}.cfg", NULL, has_faulty_section },
      "A storage, job, HA resource or HA rule with an unknown key or another faulty line is inactive",
      "Correct or delete the lines that 'pvecm doctor' names." },
    { UPGRADE_FROM_0_5, "encoding", { "{pve/{,{ha,firewall,mapping,priv,sdn}/,nodes/*/,nodes/*/qemu-server/}*.{cfg,conf,fw},pve/nodes/*/config,vzdump.conf,default/pveproxy}", .is_not_utf8 = true },
      "A file that is not UTF-8 is converted once, and later ones are not read",
      "Let the editor or script that wrote it write UTF-8." },
    { UPGRADE_FROM_0_5, "avoid-rule", { "pve/ha/rules.cfg", NULL, has_avoid_rule },
      "A node affinity rule with 'affinity negative' keeps its VMs off its nodes, so they may migrate",
      "Disable the rule until all nodes are upgraded, or remove that line if the VMs should stay." },
    { UPGRADE_FROM_0_5, "pve-compat", { "pve/datacenter.cfg", "^pve[-_]compat[ \\t]*:" },
      "The options pve-compat and inherit are gone: every cluster behaves as at level 2, and commands keep settings too",
      "Remove both from your scripts, and name each setting that a script has to reset." },
    { UPGRADE_FROM_0_5, "responses", { "pve/user.cfg", "^token:" },
      "Clients with API tokens get the fields and errors of Proxmox VE, and no list from a node without quorum",
      "If pve-compat was below 2, check your own programs against the page on API clients." },
    { UPGRADE_FROM_0_5, "kept-settings", { "pve/{datacenter,replication,ha/resources,jobs}.cfg", KEPT_SETTINGS },
      "A command that sets 'ha' or 'migration', or replaces an HA resource or a job, keeps the settings that it does not name",
      "Let scripts name each setting that they have to reset." },
    { UPGRADE_FROM_0_5, "root-args", { VMS, NULL, has_root_args },
      "A VM whose args need root gets confine: 0, which is a finding",
      "Add --confine 0 to scripts that set such args, or change the args." },
    { UPGRADE_FROM_0_5, "confine-off", { "pve/datacenter.cfg", NULL, has_confinement_off },
      "The cluster's confine: 0 moves to each VM, and is a finding for each",
      "To have the VMs confined, delete the cluster's option before the upgrade." },
    { UPGRADE_FROM_0_5, "link-mode", { "pve/corosync.conf", NULL, is_passive },
      "The link mode changes from 'passive' to 'active', in which Corosync sends over all links",
      "After the upgrade, restart Corosync or reboot, one node at a time. To keep the mode, first give a link a knet_link_priority." },
    { UPGRADE_FROM_0_5, "forwarding", { "pve/sdn/.running-config", "\"(gateway|vrf-vxlan)\"" },
      "A gateway no longer makes a node route between its other networks",
      "Once a node is upgraded, run there: sysctl -w net.ipv4.ip_forward=0 net.ipv6.conf.all.forwarding=0. Skip a node that has to route." },
    { UPGRADE_FROM_0_5, "open-iscsi", { "pve/storage.cfg", "iscsi", has_section },
      "A storage of the type iscsi is inactive on a node that lacks the package open-iscsi",
      "On each node, run: apt install open-iscsi", .unless = { "iscsi/iscsid.conf", "" } },
    { UPGRADE_FROM_0_5, "shares", { "pve/storage.cfg", "nfs|cifs|cephfs", has_section },
      "Shares become untrusted: hook scripts and links that change after the upgrade are refused",
      "Approve each such change with 'pvesm approve'. Convert VMDK images of several files first." },
    { UPGRADE_FROM_0_5, "two-writers", { .find = upgrade_find_two_writers },
      "A VM does not start or fail over while another drive writes to one of its volumes",
      "Detach the volume from one of them. If it is raw and the guests coordinate their writes, give each drive shared=1." },

    { UPGRADE_FROM_0_3, "insecure", { "pve/datacenter.cfg", NULL, is_unencrypted },
      "type=insecure and migration_unsecure take effect, so memory and disks are sent without encryption",
      "Remove it to keep the encryption." },
    { UPGRADE_FROM_0_3, "verify", { "pve/replication.cfg", "local", has_section },
      "A lost replica on a directory or LVM may have been refilled with only the changed blocks",
      "After the upgrade, run for each such job: pvesr verify JOB" },

    { UPGRADE_FROM_0_2, "pci-mapping", { "pve/mapping/pci.cfg", "iommugroup=|subsystem-id=" },
      "iommugroup and subsystem-id of a PCI mapping are checked",
      "Find outdated values with: pvesh get /cluster/mapping/pci --check-node NODE" },
    { UPGRADE_FROM_0_2, "drop-in", { "systemd/system/quorate-*.service.d/*.conf", "^(Environment|Limit)" },
      "QEMU does not inherit environment variables or limits from the services",
      "Check whether a VM relies on them." },
    { UPGRADE_FROM_0_2, "openid-proxy", { "pve/domains.cfg", "openid", has_section },
      "OpenID logins go through the cluster's http_proxy",
      "Check that the proxy can reach the provider.",
      { "pve/datacenter.cfg", "http_proxy", has_option } },
    { UPGRADE_FROM_0_2, "backup-script", { "{pve/jobs.cfg,vzdump.conf}", "^([ \\t]+script[ \\t]|script:)" },
      "Backup hook scripts run; they were skipped",
      "Check that they exist on each node." },
    { UPGRADE_FROM_0_2, "backup-missed", { "pve/jobs.cfg", "repeat-missed", has_backup_job },
      "A backup job without repeat-missed skips the VMs of a node that is offline",
      "Set repeat-missed if they should be backed up when the node returns." },
    { UPGRADE_FROM_0_2, "iscsi", { "pve/storage.cfg", "iscsi(direct)?", has_section },
      "iSCSI storages log in with the name in /etc/iscsi/initiatorname.iscsi",
      "Admit each node's name on the target." },
    { UPGRADE_FROM_0_2, "mounts", { "pve/storage.cfg", "cifs|cephfs", has_section },
      "Storages of the types cifs and cephfs are mounted; they were unusable",
      "Disable those that should not be mounted, and install cifs-utils or ceph-common for the others." },
    { UPGRADE_FROM_0_5, "efi", { VMS, "efidisk0:(?!.*efitype=4m).*", has_vm_option },
      "Debian 13 does not ship the 2 MB UEFI firmware",
      "Before you upgrade Debian, replace the EFI disk or save /usr/share/OVMF/OVMF_CODE.fd." },

    { UPGRADE_FROM_0_1, "affinity", { "pve/ha/rules.cfg", "^node-affinity:(?s:.*)^[a-z]+-affinity:|^resource-affinity:(?s:.*)^node-affinity:" },
      "Combinations of HA rules that 0.1.0 ignores take effect, and VMs may migrate",
      "Remove or disable the rules that 'ha-manager rules config' lists with errors, unless you want them." },
    { UPGRADE_FROM_0_1, "acl", { "pve/user.cfg", "^acl:[01]:([^/:]|[^:\\n]*//|[^:\\n]+/:)|^pool:([^:\\n]*:){3}[^:\\n]" },
      "ACL paths with missing or extra slashes take effect, and a storage gets the permissions of all its pools",
      "Review them with: pveum acl list" },
    { UPGRADE_FROM_0_1, "comments", { "{" VMS ",pve/user.cfg}", "^[a-z][^#\\n]*[ \\t]#" },
      "Lines with a comment after the value are read differently",
      "Review these lines." },
    { UPGRADE_FROM_0_1, "storage-rights", { "pve/user.cfg", "^acl:" },
      "Growing disks, saving a VM's memory and creating replication jobs need Datastore.AllocateSpace",
      "Give it to the users who do that." },
    { UPGRADE_FROM_0_1, "tls-key", { "default/pveproxy", "^TLS_KEY_FILE=[\"']?/etc/pve/(?!local/)" },
      "The proxy cannot read the key of TLS_KEY_FILE",
      "Move it to /etc/pve/local." },
    { UPGRADE_FROM_0_1, "notifications", { "pve/{replication,notifications}.cfg", ".+", has_section },
      "One node sends all notifications, and notifications.cfg takes effect",
      "If you rely on mail, install sendmail on every node." },
    { UPGRADE_FROM_0_1, "gpu", { VMS, "hostpci[0-9]+:.*x-vga=(?i:1|on|yes|true).*", has_vm_option },
      "From its next start, a VM with x-vga has its GPU as its only display",
      "Set 'vga: std' if it needs the console." },
    { UPGRADE_FROM_0_1, "firewall", { "pve/firewall/cluster.fw", NULL, is_firewall_enabled },
      "The firewall takes effect on each node as it is upgraded",
      "To review the rules first, set 'enable: 0'." },
    { UPGRADE_FROM_0_1, "backup-jobs", { "pve/jobs.cfg", "enabled", has_backup_job },
      "Backup jobs begin to run, and to prune old backups",
      "Add 'enabled 0' to those that you do not want." },
    { UPGRADE_FROM_0_1, "sdn", { "pve/sdn/.running-config", "\"type\"" },
      "An upgraded node builds the software-defined networks at once",
      "Review them first." },
    { UPGRADE_FROM_0_1, "root-options", { VMS, "^(args|hookscript):|^[a-z].*(romfile=|: /)" },
      "In 0.1.0, a user with VM.Config.CDROM can set options that only root may set",
      "Check who has set args, hookscript, romfile and host paths. A disk given as /dev/sdX needs shared=1 to fail over." },
    { UPGRADE_FROM_0_1, "tokens", { "pve/user.cfg", "^token:" },
      "The secrets of API tokens that 0.1.0 created may be predictable",
      "After the upgrade, run for each: pveum user token modify USER TOKEN --regenerate 1" },
    { UPGRADE_FROM_0_1, "fence-passwords", { "pve/ha/fence.cfg", "passw" },
      "Decision records of 0.1.0 may contain the passwords of fence devices",
      "Change them if you have shared a record." },
};
/* clang-format on */

/* Returns: (transfer full) (element-type utf8): the files that match, without @root */
static GPtrArray *
find_matches(const char *root, const Match *match)
{
    if (match->find != NULL) {
        return match->find(root);
    }
    g_autofree char *pattern = g_strconcat(root, "/etc/", match->files, NULL);
    GPtrArray *paths = g_ptr_array_new_with_free_func(g_free);
    glob_t files = { 0 };

    glob(pattern, GLOB_BRACE, NULL, &files); /* after a failure, the list is empty */
    for (size_t i = 0; i < files.gl_pathc; i++) {
        size_t size = 0;
        g_autofree char *bytes = q_file_read(files.gl_pathv[i], FILE_MAX_BYTES, &size, NULL);
        g_autofree char *stored = q_text_convert(bytes, size);
        const char *text = q_text_skip_mark(stored);

        if (match->is_not_utf8 ? size > 0 && !g_utf8_validate_len(bytes, size, NULL)
            : match->holds != NULL
                ? match->holds(text, match->what)
                : g_regex_match_simple(match->what, text, G_REGEX_MULTILINE | G_REGEX_RAW, 0)) {
            g_ptr_array_add(paths, g_utf8_make_valid(files.gl_pathv[i] + strlen(root), -1));
        }
    }
    globfree(&files);
    return paths;
}

static bool
has_match(const char *root, const Match *match)
{
    g_autoptr(GPtrArray) paths = find_matches(root, match);

    return paths->len > 0;
}

void
upgrade_checks_run(const char *root, UpgradeFrom from, UpgradeFindingFunc found, gpointer data)
{
    for (size_t i = 0; i < G_N_ELEMENTS(checks); i++) {
        const Check *check = &checks[i];

        if (from > check->last
            || (check->only_if.files != NULL && !has_match(root, &check->only_if))
            || (check->unless.files != NULL && has_match(root, &check->unless))) {
            continue;
        }
        g_autoptr(GPtrArray) paths = find_matches(root, &check->match);
        g_autoptr(GString) text = g_string_new(check->text);
        guint named = check->match.find != NULL ? paths->len : MIN(paths->len, NAMED_MAX);

        for (guint k = 0; k < named; k++) {
            g_string_append_printf(text, "%s %s", k == 0 ? ":" : ",", (char *)paths->pdata[k]);
        }
        if (paths->len > named) {
            g_string_append_printf(text, " and %u more", paths->len - named);
        }
        if (paths->len > 0) {
            found(check->id, text->str, check->remedy, data);
        }
    }
}
