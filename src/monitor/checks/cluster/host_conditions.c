#include "monitor/checks/cluster/host_conditions.h"
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include "base/section_config.h"
#include "cfs/client/conditions.h"
#include "firewall/foreign_rules.h"
#include "guest/device/port_repair.h"
#include "monitor/checks/host.h"
#include "needs/node.h"
#include "storage/config/state.h"
#include "sys/file.h"
#include "sys/paths.h"
#include "sys/process.h"
#include "sys/service.h"
#include "sys/wait.h"

#define ZFS_KSTAT_DIR "/proc/spl/kstat/zfs"

enum {
    ROUND_S = 10,
    CLEAR_PERCENT = NODE_SPACE_WARN_PERCENT - 2, /* so that it does not flap around the limit */
    STEP_PERCENT = 5,
    ZPOOL_MS = 5000,
    FACTS_WAIT_MS = 5000,
    FACTS_POLL_MS = 250,
};

typedef struct {
    CfsClient *cfs;
    GPtrArray *before, *now; /* NodeCondition */
    HostCache findings;
} Host;

/* As df counts: blocks that only root may use are not available. */
static void
check_space(Host *host, NodeConditionKind kind, const char *subject, uint64_t used, uint64_t free)
{
    double percent = used + free > 0 ? 100.0 * (double)used / (double)(used + free) : 0;
    bool was_full = node_conditions_find(host->before, kind, subject) != NULL;

    if (percent > (was_full ? CLEAR_PERCENT : NODE_SPACE_WARN_PERCENT)) {
        node_conditions_add(host->now, kind, subject, "%s '%s' is %d %% full or more",
                            kind == NODE_ROOT_SPACE ? "the file system of" : "storage", subject,
                            percent < NODE_SPACE_WARN_PERCENT
                                ? CLEAR_PERCENT
                                : (int)percent / STEP_PERCENT * STEP_PERCENT);
    }
}

static void
check_root(Host *host)
{
    static const char *const paths[] = { "/", Q_DB_DIR, Q_STATE_DIR, Q_TASK_DIR };
    dev_t devices[G_N_ELEMENTS(paths)] = { 0 };

    for (size_t i = 0; i < G_N_ELEMENTS(paths); i++) {
        struct stat info;
        struct statvfs fs;
        bool is_new = stat(paths[i], &info) == 0 && statvfs(paths[i], &fs) == 0;

        devices[i] = is_new ? info.st_dev : 0;
        for (size_t k = 0; k < i; k++) {
            is_new = is_new && devices[k] != devices[i];
        }
        if (is_new) {
            check_space(host, NODE_ROOT_SPACE, paths[i], (fs.f_blocks - fs.f_bfree) * fs.f_frsize,
                        fs.f_bavail * fs.f_frsize);
        }
    }
}

static void
check_storages(Host *host)
{
    g_autoptr(JsonObject) states = storage_states_read(host->cfs, NULL);
    g_autoptr(GList) ids = states != NULL ? json_object_get_members(states) : NULL;

    for (GList *id = ids; id != NULL; id = id->next) {
        JsonObject *state = q_json_object(states, id->data);

        if (strcmp(q_json_string(state, "state", ""), "lost") != 0) {
            check_space(host, NODE_STORAGE_SPACE, id->data, (uint64_t)q_json_int(state, "used", 0),
                        (uint64_t)q_json_int(state, "avail", 0));
        }
    }
}

static void
check_pool(Host *host, const char *pool, const char *health)
{
    if (health[0] != '\0' && strcmp(health, "ONLINE") != 0) {
        node_conditions_add(host->now, NODE_ZFS_DEGRADED, pool, "ZFS pool '%s' is %s", pool,
                            health);
    }
}

static bool
has_zfs_storage(CfsClient *cfs)
{
    g_autofree char *text = cfs_read(cfs, "storage.cfg", NULL, NULL, NULL);
    g_autoptr(QSectionConfig) config = q_section_config_parse(text);
    const GPtrArray *storages = q_section_config_sections(config);

    for (guint i = 0; i < storages->len; i++) {
        if (strcmp(q_section_type(storages->pdata[i]), "zfspool") == 0) {
            return true;
        }
    }
    return false;
}

/* zfs-fuse has no statistics in /proc. */
static void
ask_zpool(Host *host)
{
    const char *const argv[] = { "zpool", "list", "-H", "-o", "name,health", NULL };
    g_autofree char *out = NULL;

    if (!has_zfs_storage(host->cfs)
        || !q_run_ok(argv, &(QRunOptions){ .timeout_ms = ZPOOL_MS }, &out, NULL)) {
        return;
    }
    g_auto(GStrv) words = g_strsplit_set(out, "\t\n", -1);
    for (char **word = words; word[0] != NULL && word[1] != NULL; word += 2) {
        check_pool(host, word[0], word[1]);
    }
}

/* Unlike zpool, these files do not block on a suspended pool. */
static void
check_pools(Host *host)
{
    g_autoptr(GPtrArray) names = q_dir_names(ZFS_KSTAT_DIR, "*");

    for (guint i = 0; i < names->len; i++) {
        g_autofree char *path = g_build_filename(ZFS_KSTAT_DIR, names->pdata[i], "state", NULL);
        g_autofree char *health = q_file_read_or_empty(path);

        check_pool(host, names->pdata[i], g_strchomp(health));
    }
    if (names->len == 0) {
        ask_zpool(host);
    }
}

static void
check_kvm(Host *host)
{
    g_autofree char *text = cfs_status_get(host->cfs, NULL, GUEST_FACTS_KEY, NULL);
    g_autoptr(JsonObject) facts = text != NULL ? q_json_parse_object(text, -1, NULL) : NULL;

    if (facts != NULL && !q_json_bool(facts, "kvm", true)) {
        node_conditions_add(host->now, NODE_NO_KVM, NULL,
                            "KVM is not available, so VMs run in slow emulation");
    }
}

/* They are not conditions, because each has its own command as the remedy. */
static void
publish_foreign_rules(Host *host)
{
    g_autoptr(GPtrArray) rules = fw_foreign_rules_find();
    g_autofree char *text = fw_foreign_rules_text(rules);
    g_autofree char *published = cfs_status_get(host->cfs, NULL, FW_FOREIGN_KEY, NULL);

    if (g_strcmp0(text, published) != 0) { /* an empty list replaces that of the last boot */
        cfs_status_set(host->cfs, FW_FOREIGN_KEY, text, NULL);
    }
}

/* quorate-netd reports these itself, and sooner. */
static void
check_ports(Host *host)
{
    g_autoptr(GPtrArray) faults = guest_ports_conditions();

    if (faults->len > 0 && !q_service_running("quorate-netd")) {
        g_ptr_array_extend_and_steal(host->now, g_steal_pointer(&faults));
    }
}

static bool
publish_presence(Host *host, GError **error)
{
    JsonObject *arguments = q_json_with_string("key", NODE_HOST_CHECKS_KEY);

    json_object_set_string_member(arguments, "text", "running");
    json_object_set_string_member(arguments, "final", NODE_HOST_CHECKS_STOPPED);
    g_autoptr(JsonObject) ok =
        cfs_client_call(host->cfs, "status.set", arguments, CFS_TIMEOUT_MS, error);
    return ok != NULL;
}

/* Another daemon publishes the facts, a moment after a boot or a restart of quorate-cfsd. */
static void
wait_for_facts(CfsClient *cfs)
{
    QWait wait = q_wait_begin(FACTS_WAIT_MS, FACTS_POLL_MS);

    for (bool waits = true; waits;) {
        g_autofree char *text = cfs_status_get(cfs, NULL, GUEST_FACTS_KEY, NULL);

        waits = text == NULL && q_wait_pause(&wait, NULL);
    }
}

static bool
check_host_conditions(JobRun *run, GError **error)
{
    Host *host = run->data;

    host->cfs = run->cfs;
    if (run->is_resumed) {
        wait_for_facts(host->cfs);
    }
    g_clear_pointer(&host->before, g_ptr_array_unref);
    host->before = host->now ?: node_conditions_new();
    host->now = node_conditions_new();
    check_root(host);
    check_storages(host);
    check_pools(host);
    check_kvm(host);
    publish_foreign_rules(host);
    host_findings_publish(host->cfs, &host->findings);
    confinement_publish(host->cfs);
    check_ports(host);
    return cfs_conditions_publish(host->cfs, "host", host->now, error)
           && publish_presence(host, error);
}

const JobRow host_conditions_job = {
    .name = "host-checks",
    .action = "publish this node's conditions",
    .run = check_host_conditions,
    .interval_ms = ROUND_S * 1000L,
    .deadline_ms = 5 * 60 * 1000,
    .watches_quorum = true,
    .settle_ms = 1000,
    .data_bytes = sizeof(Host),
};
