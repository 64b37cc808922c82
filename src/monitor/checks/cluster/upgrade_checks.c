#include "monitor/checks/cluster/upgrade_checks.h"
#include <glob.h>
#include <string.h>
#include "backup/job_fault.h"
#include "base/section_config.h"
#include "base/text_encoding.h"
#include "base/text_lines.h"
#include "cluster/corosync_conf.h"
#include "guest/core/config.h"
#include "guest/core/confine_rule.h"
#include "guest/core/line_faults.h"
#include "guest/core/pending.h"
#include "ha/core/model/resource.h"
#include "ha/core/rules/rules.h"
#include "monitor/checks/cluster/upgrade_writers.h"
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

typedef struct {
    UpgradeFrom last; /* the newest release that it applies to */
    const char *id;
    Match match;
    const char *text, *remedy;
    Match unless; /* optional */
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
    { UPGRADE_FROM_0_5, "backup-owners", { "{pve/jobs.cfg,pve/storage.cfg,vzdump.conf}", "^\\s*(prune-backups|maxfiles)\\b" },
      "A retention no longer deletes the backups from before the upgrade, so they take space beside the new ones",
      "When you no longer need them, run: pvesm prune-backups STORAGE --owner unknown --keep-last 1" },
    { UPGRADE_FROM_0_5, "efi", { VMS, "efidisk0:(?!.*efitype=4m).*", has_vm_option },
      "Debian 13 does not ship the 2 MB UEFI firmware",
      "Before you upgrade Debian, replace the EFI disk or save /usr/share/OVMF/OVMF_CODE.fd." },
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
