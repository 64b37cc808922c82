#include "cfs/host/vitals.h"
#include <fcntl.h>
#include <gio/gio.h>
#include <unistd.h>
#include "cfs/host/host_priv.h"
#include "cluster/link_guard.h"
#include "ha/core/model/readiness.h"
#include "sys/clock.h"
#include "sys/paths.h"

enum {
    TICK_MS = 1000,
    RENEW_TICKS = HA_READY_RENEW_MS / TICK_MS,
    FLUSH_TICKS = 10,
    SAMPLES = 3,
    NOISE_MS = 50,
};

/* The median of the last three ignores a single stall. */
typedef struct {
    int ms[SAMPLES];
    unsigned count;
} Samples;

struct CfsVitals {
    CfsHost *host;
    CfsStatus *status;
    const CfsDiskWatch *disk;
    guint timer;
    unsigned ticks;
    Samples commits, flushes;
    uint64_t commit_serial;
    JsonObject *slow_disks;
    unsigned flush_tick;   /* of the next measurement */
    GCancellable *closing; /* for a flush that outlives this */
};

static void
add_sample(Samples *samples, int ms)
{
    samples->ms[samples->count++ % SAMPLES] = ms;
}

static int
median_ms(const Samples *samples)
{
    const int *ms = samples->ms;

    return MAX(MIN(ms[0], ms[1]), MIN(MAX(ms[0], ms[1]), ms[2]));
}

static bool
is_much_longer(int ms, int other_ms)
{
    return ms > 2 * other_ms + NOISE_MS;
}

/* ------------------------------------------------------------------ an idle disk */

/* An idle cluster has no commits to measure. Flushing a clean file writes nothing. */
static void
flush_in_thread(GTask *task, gpointer source, gpointer data, GCancellable *cancellable)
{
    int fd = open(Q_DB_DIR "/" CFS_DISK_PROBE_FILE, O_RDONLY | O_NOATIME | O_CLOEXEC);
    int64_t began_ms = q_clock_mono_ms();

    if (fd >= 0) {
        fdatasync(fd); /* disk_watch.c reports errors */
        close(fd);
    }
    g_task_return_int(task, (gssize)(q_clock_mono_ms() - began_ms));
}

static void
on_flushed(GObject *source, GAsyncResult *result, gpointer data)
{
    int ms = (int)g_task_propagate_int(G_TASK(result), NULL);

    if (ms < 0) {
        return; /* cancelled: @data is freed */
    }
    CfsVitals *vitals = data;
    int before_ms = median_ms(&vitals->flushes);
    add_sample(&vitals->flushes, ms);
    int now_ms = median_ms(&vitals->flushes);
    if (is_much_longer(before_ms, now_ms)) {
        vitals->commits = (Samples){ 0 }; /* the disk has recovered since they were measured */
    }
    bool is_outlier = is_much_longer(ms, now_ms) || is_much_longer(now_ms, ms);
    vitals->flush_tick = vitals->ticks + (is_outlier ? 1 : FLUSH_TICKS);
}

static void
measure(CfsVitals *vitals)
{
    uint64_t serial = 0;
    int ms = vitals->host->store != NULL ? cfs_store_commit_ms(vitals->host->store, &serial) : 0;

    if (serial != vitals->commit_serial) {
        vitals->commit_serial = serial;
        add_sample(&vitals->commits, ms);
    }
    if (vitals->ticks >= vitals->flush_tick) {
        g_autoptr(GTask) task = g_task_new(NULL, vitals->closing, on_flushed, vitals);

        vitals->flush_tick = G_MAXUINT;
        g_task_run_in_thread(task, flush_in_thread);
    }
}

/* ------------------------------------------------------------------ the key */

static void
add_witness(JsonObject *report, const CfsHost *host)
{
    ReplicaWitness witness = replica_witness(host->replica);
    /* The core forgets a failure with each new membership, until it has asked again. */
    const char *failure = witness.text[0] != '\0' ? witness.text : host->witness_said;

    if (!witness.in_force) {
        return;
    }
    json_object_set_int_member(report, "witness_ms", host->witness_ms > 0 ? host->witness_ms : -1);
    if (failure != NULL) {
        g_autofree char *text = g_strconcat("the witness ", failure, NULL);
        json_object_set_string_member(report, "witness_fault", text);
    }
}

static void
add_links(JsonObject *report, const CfsHost *host)
{
    const char *peer = host->link_guard != NULL ? link_guard_impaired_peer(host->link_guard) : NULL;

    if (peer != NULL) {
        g_autofree char *text = g_strdup_printf(
            "every Corosync link to %s is faulty, so a new membership may not form", peer);
        json_object_set_string_member(report, "unknown", text);
    }
}

static void
publish(CfsVitals *vitals)
{
    g_autoptr(JsonObject) report = json_object_new();
    g_autofree char *write_error = cfs_host_disk_error(vitals->host);

    json_object_set_int_member(report, "commit_ms",
                               MAX(median_ms(&vitals->commits), median_ms(&vitals->flushes)));
    if (write_error != NULL || cfs_disk_watch_has_failed(vitals->disk)) {
        json_object_set_string_member(report, "fault", "its database cannot be written");
    }
    add_witness(report, vitals->host);
    add_links(report, vitals->host);
    g_autofree char *text = q_json_object_text(report, Q_JSON_COMPACT);
    cfs_status_set_own(vitals->status, HA_READY_CFSD_KEY, text, NULL);
}

/* In whole seconds: each change makes the pollers of the quorum ask again. */
static void
find_slow_disks(CfsVitals *vitals)
{
    g_autoptr(GArray) voters = replica_voters(vitals->host->replica);

    g_clear_pointer(&vitals->slow_disks, json_object_unref);
    vitals->slow_disks = json_object_new();
    for (guint i = 0; i < voters->len; i++) {
        const ReplicaVoter *voter = &g_array_index(voters, ReplicaVoter, i);
        const char *text = voter->present
                               ? cfs_status_value(vitals->status, voter->node, HA_READY_CFSD_KEY)
                               : NULL;
        g_autoptr(JsonObject) report = text != NULL ? q_json_parse_object(text, -1, NULL) : NULL;
        int64_t seconds = report != NULL ? q_json_int(report, "commit_ms", 0) / 1000 : 0;

        if (seconds > 0) {
            json_object_set_int_member(vitals->slow_disks, voter->node, seconds);
        }
    }
}

JsonObject *
cfs_vitals_slow_disks(const CfsVitals *vitals)
{
    return vitals != NULL && vitals->slow_disks != NULL
                   && json_object_get_size(vitals->slow_disks) > 0
               ? vitals->slow_disks
               : NULL;
}

static gboolean
on_tick(gpointer data)
{
    CfsVitals *vitals = data;

    vitals->ticks++;
    measure(vitals);
    if (vitals->ticks % RENEW_TICKS == 0) {
        publish(vitals);
        find_slow_disks(vitals);
    }
    return G_SOURCE_CONTINUE;
}

CfsVitals *
cfs_vitals_new(CfsHost *host, CfsStatus *status, const CfsDiskWatch *disk)
{
    CfsVitals *vitals = g_new0(CfsVitals, 1);

    vitals->host = host;
    vitals->status = status;
    vitals->disk = disk;
    vitals->closing = g_cancellable_new();
    vitals->timer = g_timeout_add(TICK_MS, on_tick, vitals);
    publish(vitals);
    return vitals;
}

void
cfs_vitals_free(CfsVitals *vitals)
{
    if (vitals != NULL) {
        g_source_remove(vitals->timer);
        g_cancellable_cancel(vitals->closing);
        g_object_unref(vitals->closing);
        g_clear_pointer(&vitals->slow_disks, json_object_unref);
        g_free(vitals);
    }
}
