#include "monitor/views/observer.h"
#include "base/json_write.h"
#include "monitor/checks/table.h"
#include "monitor/views/alerts.h"
#include "notify/queue.h"
#include "notify/service.h"
#include "notify/store.h"
#include "sys/clock.h"

/* The conditions whose begin was reported. It is the cluster's, so a new sender repeats none. */
#define REPORTED_FILE "priv/notify-conditions"

enum {
    TICK_MS = 1000,
    COST_FACTOR = 50,         /* a check pauses this many times as long as it took, */
    PAUSE_MAX_MS = 60 * 1000, /* but no longer than this */
    FORGET_MS = 10 * 1000,    /* without the role of sender for this long, the timers restart */
};

typedef struct {
    CfsClient *cfs;
    GPtrArray *findings; /* NotifyFindings: the latest of each check; empty: none is current */
    GArray *next_ms;     /* int64_t: when each check is due */
    GHashTable *since;
    int64_t stepped_ms;
} Observer;

static void
run_checks(Observer *observer, const MonitorCluster *cluster, JsonObject *reported, int64_t now_ms)
{
    GPtrArray *findings = observer->findings;
    guint i = 0;

    for (const MonitorCheck *check = monitor_checks; check->run != NULL; check++) {
        int64_t start_ms = q_clock_mono_ms();

        if (check->alert_ms == 0) {
            continue;
        }
        if (i == findings->len) {
            g_ptr_array_add(findings, NULL);
            g_array_set_size(observer->next_ms, findings->len);
        }
        int64_t *next_ms = &g_array_index(observer->next_ms, int64_t, i);
        gpointer *latest = &findings->pdata[i++];
        if (*latest != NULL && start_ms < *next_ms
            && !notify_findings_are_due(*latest, reported, observer->since, now_ms)) {
            continue;
        }
        g_autoptr(Survey) survey = survey_new(cluster, NULL, reported);
        check->run(survey);
        notify_findings_free(*latest);
        *latest = alerts_of(survey);
        int64_t pause_ms = (q_clock_mono_ms() - start_ms) * COST_FACTOR;
        *next_ms = start_ms + CLAMP(pause_ms, check->alert_ms, PAUSE_MAX_MS);
    }
}

/* The events and the record that they were reported are one update. */
static bool
report(Observer *observer, JsonObject *reported, uint64_t version, int64_t now_ms, GError **error)
{
    g_autoptr(GPtrArray) events =
        notify_conditions_step(reported, observer->since, observer->findings, now_ms);

    if (events->len == 0) {
        return true;
    }
    g_autofree char *next = q_json_object_text(reported, Q_JSON_COMPACT);
    g_autoptr(CfsTxn) txn = cfs_txn_new();
    cfs_txn_if_version(txn, REPORTED_FILE, version);
    cfs_txn_write(txn, REPORTED_FILE, next);
    notify_queue_add(txn, events);
    return notify_queue_prepare(observer->cfs, error)
           && cfs_txn_commit(observer->cfs, g_steal_pointer(&txn), NULL, error);
}

static bool
step(Observer *observer, GError **error)
{
    uint64_t version = CFS_ABSENT;

    g_autoptr(MonitorCluster) cluster = monitor_cluster_read(observer->cfs, error);
    g_autofree char *text =
        cluster != NULL ? notify_store_read(observer->cfs, REPORTED_FILE, &version, error) : NULL;
    if (text == NULL) {
        return false;
    }
    g_autoptr(JsonObject) stored = q_json_parse_object(text, -1, NULL);
    g_autoptr(JsonObject) reported =
        stored != NULL ? q_json_object_copy(stored) : json_object_new();
    int64_t now_ms = q_clock_mono_ms();
    run_checks(observer, cluster, reported, now_ms);
    return report(observer, reported, version, now_ms, error);
}

static bool
observe(JobRun *run, GError **error)
{
    Observer *observer = run->data;
    bool is_sender = notify_service_is_sender();

    if (observer->findings == NULL) {
        observer->findings = g_ptr_array_new_with_free_func((GDestroyNotify)notify_findings_free);
        observer->next_ms = g_array_new(FALSE, TRUE, sizeof(int64_t));
        observer->since = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    }
    if (q_clock_mono_ms() - observer->stepped_ms > FORGET_MS) {
        g_hash_table_remove_all(observer->since);
    }
    if (run->is_resumed) {
        g_ptr_array_set_size(observer->findings, 0);
    }
    observer->cfs = run->cfs;
    run->again_ms = is_sender ? TICK_MS : 0;
    if (!is_sender || !step(observer, error)) {
        g_ptr_array_set_size(observer->findings, 0);
        return !is_sender;
    }
    observer->stepped_ms = q_clock_mono_ms();
    return true;
}

const JobRow monitor_observer_job = {
    .name = "checks",
    .action = "check the cluster for notifications",
    .run = observe,
    .deadline_ms = 5 * 60 * 1000,
    .data_bytes = sizeof(Observer),
};
