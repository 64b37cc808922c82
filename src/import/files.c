#include "import/files.h"
#include <string.h>
#include "base/section_config.h"
#include "base/sorted.h"
#include "guest/config/import_hold.h"
#include "guest/core/config.h"
#include "import/factors.h"
#include "ops/ha/files.h"
#include "sys/paths.h"

/* Patterns are separated by spaces. A file without a text is dropped silently. */
typedef struct {
    const char *patterns;
    const char *text;
} FileNote;

/* With the old identity, the nodes and tickets of one cluster would be valid in the other. */
static const FileNote dropped[] = {
    { "corosync.conf", "not imported; create the cluster with 'pvecm create', and join the other "
                       "nodes and a witness again" },
    { "pve-root-ca.pem",
      "not imported; the cluster has its own CA and node certificates, so update "
      "clients that trust the old CA or pin a fingerprint" },
    { "authkey.pub", "not imported; users must log in again" },
    { "priv/authorized_keys", "not imported; nodes do not use SSH. Keep the keys that you log in "
                              "with in /root/.ssh/authorized_keys" },
    { "corosync.conf.* authkey.pub.old pve-www.key priv/authkey.key priv/pve-root-ca.* "
      "priv/known_hosts nodes/*/ssh_known_hosts nodes/*/pve-ssl.*" },
    { "priv/lock/* nodes/*/lrm_status ha/manager_status ha/crm_commands sdn/.lock* *.tmp.*" },
    /* The runtime state of a Quorate cluster */
    { IMPORT_DIR "/* priv/join-* priv/removed-nodes/* priv/witness* priv/notify-* ha/fence_status "
                 "ha/history* priv/backup-state/* firewall/.good/* nodes/*/moved-* "
                 "retained-settings/* nodes/*/cluster-startups nodes/*/priv/hosts priv/restic/*" },
    /* Stale, these would vouch for an old replica, delete a volume in use, or restart a node. */
    { "ha/sync/* priv/operations/* priv/rolling-update* nodes/*/evacuated.json ha/notify-* "
      "priv/live-restore/* priv/ended-sessions priv/claims/* priv/disk-lists/* "
      "ha/grace_ended replica-verification/* sdn/.applying priv/cluster-shutdown.json" },
    /* An outdated ancestry would rank an old copy above disks that were written since. */
    { "ha/branches/*" },
    /* The new hosts have other system disks. Each marks the storages that it finds. */
    { "priv/storage-media" },
    { "witness.cfg", "not imported; set the witness up again with 'pvecm qdevice setup'" },
};

/* They have an effect only if a line of them is neither empty, a comment nor an assignment. */
static const FileNote unsupported[] = {
    { "status.cfg", "metric servers get no data; let Prometheus or Telegraf read /metrics" },
    { "vzdump.cron", "these backup jobs do not run; create them again as jobs of jobs.cfg" },
    { "priv/acme/plugins.cfg", "ACME is not supported, so certificates are not renewed" },
    { "sdn/fabrics.cfg", "fabrics are not supported; configure the underlay in FRR" },
    { "sdn/dns.cfg", "DNS plugins are not supported, so no records are created" },
    { "sdn/route-maps.cfg", "route maps are not supported" },
    { "sdn/prefix-lists.cfg", "prefix lists are not supported" },
};

/* A check reads these, and reports each fault. */
static const char checked[] =
    "datacenter.cfg storage.cfg user.cfg domains.cfg replication.cfg jobs.cfg notifications.cfg "
    "ha/resources.cfg ha/rules.cfg ha/groups.cfg firewall/*.fw nodes/*/host.fw sdn/firewall/*.fw "
    "sdn/zones.cfg sdn/vnets.cfg sdn/subnets.cfg sdn/controllers.cfg priv/tfa.cfg "
    "priv/notifications.cfg";

/* Quorate uses these, but no check reads them whole. */
static const char unchecked[] =
    "ha/*.cfg mapping/*.cfg virtual-guest/cpu-models.conf sdn/* nodes/*/config "
    "nodes/*/pveproxy-ssl.* priv/shadow.cfg priv/token.cfg priv/realm/* priv/storage/* priv/ceph/* "
    "priv/ceph.* priv/shadow-changed.cfg";

/* Records that Quorate keeps for itself, and that stay true. */
static const char records[] =
    "priv/disk-history/* priv/disk-ids/* priv/conversion priv/approvals.json "
    "priv/hookscripts.json backup-success.json";

static bool
matches(const char *patterns, const char *path)
{
    g_auto(GStrv) each = g_strsplit(patterns, " ", -1);

    for (char **pattern = each; *pattern != NULL; pattern++) {
        if (g_pattern_match_simple(*pattern, path)) {
            return true;
        }
    }
    return false;
}

static bool
has_entries(const char *text)
{
    return text != NULL && g_regex_match_simple("^(?!\\w+=)[^#\\s]", text, G_REGEX_MULTILINE, 0);
}

static void
drop_files(ImportSource *source, ImportReport *report)
{
    g_autoptr(GPtrArray) paths = q_sorted_keys(source->files);

    for (guint i = 0; i < paths->len; i++) {
        for (size_t k = 0; k < G_N_ELEMENTS(dropped); k++) {
            if (!matches(dropped[k].patterns, paths->pdata[i])) {
                continue;
            }
            if (dropped[k].text != NULL) {
                import_report_add(report, IMPORT_CHANGES, paths->pdata[i], "%s", dropped[k].text);
            }
            g_hash_table_remove(source->files, paths->pdata[i]);
            break;
        }
    }
}

/* ------------------------------------------------------------------ containers in HA */

static bool
drop_container_resource(QSectionConfig *config, QSection *section, ImportReport *report)
{
    if (strcmp(q_section_type(section), "ct") != 0) {
        return false;
    }
    g_autofree char *id = g_strdup(q_section_id(section));
    import_report_add(report, IMPORT_CHANGES, HA_RESOURCES_FILE, "container %s is removed", id);
    return q_section_config_remove(config, id);
}

static bool
drop_containers_of_rule(QSectionConfig *config, QSection *rule, ImportReport *report)
{
    g_auto(GStrv) sids = q_split_list(q_section_get(rule, "resources", ""));
    g_autoptr(GString) rest = g_string_new(NULL);
    g_autofree char *id = g_strdup(q_section_id(rule));
    guint kept = 0;

    for (char **sid = sids; *sid != NULL; sid++) {
        if (!g_str_has_prefix(*sid, "ct:")) {
            g_string_append_printf(rest, "%s%s", kept++ > 0 ? "," : "", *sid);
        }
    }
    if (kept == g_strv_length(sids)) {
        return false;
    }
    if (kept < (strcmp(q_section_type(rule), "resource-affinity") == 0 ? 2 : 1)) {
        import_report_add(report, IMPORT_CHANGES, HA_RULES_FILE,
                          "rule '%s' is removed with its containers", id);
        return q_section_config_remove(config, id);
    }
    import_report_add(report, IMPORT_CHANGES, HA_RULES_FILE, "rule '%s' loses its containers", id);
    q_section_set(rule, "resources", rest->str);
    return true;
}

/* @edit may remove the section that it is given, and returns whether it has changed anything. */
static void
edit_sections(ImportSource *source, const char *path,
              bool (*edit)(QSectionConfig *, QSection *, ImportReport *), ImportReport *report)
{
    g_autofree char *text = import_source_text(source, path);
    g_autoptr(QSectionConfig) config = q_section_config_parse(text);
    g_autoptr(GPtrArray) sections = g_ptr_array_new();
    bool changed = false;

    g_ptr_array_extend(sections, q_section_config_sections(config), NULL, NULL);
    for (guint i = 0; i < sections->len; i++) {
        changed |= edit(config, sections->pdata[i], report);
    }
    if (changed) {
        g_autofree char *edited = q_section_config_text(config);
        import_source_set(source, path, edited);
    }
}

/* A job saves the configuration while it backs up VMs. */
static void
remove_backup_locks(ImportSource *source)
{
    g_autoptr(GPtrArray) paths = import_source_match(source, "nodes/*/qemu-server/*.conf");

    for (guint i = 0; i < paths->len; i++) {
        g_autofree char *text = import_source_text(source, paths->pdata[i]);
        g_autoptr(GuestConfig) config = guest_config_parse(text);

        if (g_strcmp0(guest_get(guest_config_main(config), "lock"), "backup") == 0) {
            guest_set(guest_config_main(config), "lock", NULL);
            g_autofree char *unlocked = guest_config_text(config);
            import_source_set(source, paths->pdata[i], unlocked);
        }
    }
}

static void
report_archive(JsonObject *manifest, ImportReport *report)
{
    g_autoptr(GDateTime) time = g_date_time_new_from_unix_local(q_json_int(manifest, "time", 0));
    g_autofree char *date = time != NULL ? g_date_time_format(time, "%F %T") : g_strdup("unknown");

    import_report_add(
        report, IMPORT_CHANGES, "archive",
        "of cluster '%s', written %s. Check the VMs whose node or disks have changed since then",
        q_json_string(manifest, "cluster", ""), date);
    import_report_add(
        report, IMPORT_CHANGES, "archive",
        "the settings in its directory hosts/ are not applied; copy them to each node");
}

void
import_files_select(ImportSource *source, ImportReport *report)
{
    drop_files(source, report);
    if (source->manifest != NULL) {
        report_archive(source->manifest, report);
        remove_backup_locks(source);
    }
    import_convert_factors(source, report);
    edit_sections(source, HA_RESOURCES_FILE, drop_container_resource, report);
    edit_sections(source, HA_RULES_FILE, drop_containers_of_rule, report);
}

/* ------------------------------------------------------------------ the rest */

void
import_files_report_rest(const ImportSource *source, ImportReport *report)
{
    g_autoptr(GPtrArray) paths = q_sorted_keys(source->files);

    for (size_t i = 0; i < G_N_ELEMENTS(unsupported); i++) {
        g_autofree char *text = import_source_text(source, unsupported[i].patterns);

        if (has_entries(text)) {
            import_report_add(report, IMPORT_STOPS, unsupported[i].patterns, "%s",
                              unsupported[i].text);
        }
    }
    for (guint i = 0; i < paths->len; i++) {
        const char *path = paths->pdata[i];
        ImportGuest guest;

        if (import_report_has(report, path) || matches(records, path)
            || import_guest_path(path, &guest)) {
            continue;
        }
        if (matches(checked, path)) {
            import_report_add(report, IMPORT_WORKS, path, "imported");
        } else if (matches(unchecked, path)) {
            import_report_add(report, IMPORT_UNCHECKED, path, "copied as it is");
        } else {
            import_report_add(report, IMPORT_CHANGES, path, "copied, but Quorate does not use it");
        }
    }
}

void
import_files_without_effect(CfsClient *cfs, GPtrArray *remarks)
{
    for (size_t i = 0; i < G_N_ELEMENTS(unsupported); i++) {
        g_autofree char *text = cfs_read(cfs, unsupported[i].patterns, NULL, NULL, NULL);

        if (has_entries(text)) {
            g_ptr_array_add(remarks, g_strdup_printf(Q_PVE_DIR "/%s has no effect: %s",
                                                     unsupported[i].patterns, unsupported[i].text));
        }
    }
}
