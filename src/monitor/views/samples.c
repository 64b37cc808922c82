#include "monitor/views/samples.h"
#include <inttypes.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>
#include "base/json_write.h"
#include "base/property_string.h"
#include "monitor/views/exposition.h"
#include "stats/sampler.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/paths.h"
#include "view/samples.h"

#define SAMPLES_DIR Q_RUN_DIR "/samples"

enum {
    HISTORY_S = 30 * 60,
    SLOTS = HISTORY_S / STATS_SAMPLE_S + 2,
    POLL_S = 3,
    SETTLE_S = 3, /* until the view has the VMs' statistics of the same sample */
    SAMPLE_MAX_BYTES = 16 * 1024 * 1024,
    JSON_MAX_BYTES = 60 * 1024 * 1024, /* what quorate-proxyd passes on */
    NODE_TIME_FIELD = 2,
};

/* A column of a sample. For a node, @source is the field of its line of statistics
 * (stats/README.md); for a VM, a ViewValue. */
typedef struct {
    const char *metric;
    int source;
    bool only_running;
} Column;

enum { LOAD_5 = -1, LOAD_15 = -2 };

/* clang-format off */
static const Column node_columns[] = {
    { "uptime", 0 }, { "net_in", 13 }, { "net_out", 14 }, { "cpu_avg1", 3 }, { "cpu_avg5", LOAD_5 }, { "cpu_avg15", LOAD_15 },
    { "cpu_max", 4 }, { "cpu_current", 5 }, { "cpu_iowait", 6 }, { "mem_total", 7 }, { "mem_used", 8 },
    { "swap_total", 9 }, { "swap_used", 10 }, { "disk_total", 11 }, { "disk_used", 12 }, { 0 },
};
static const Column vm_columns[] = {
    { "uptime", VIEW_UPTIME }, { "cpu_max", VIEW_CPUS }, { "mem_total", VIEW_MEMORY }, { "disk_total", VIEW_DISK },
    { "cpu_current", VIEW_CPU, true }, { "mem_used", VIEW_MEMORY_USED, true },
    { "disk_read", VIEW_DISK_READ, true }, { "disk_write", VIEW_DISK_WRITE, true },
    { "net_in", VIEW_NET_IN, true }, { "net_out", VIEW_NET_OUT, true }, { 0 },
};
static const Column storage_columns[] = { { "disk_total" }, { "disk_used" }, { 0 } };
/* clang-format on */

static int64_t
time_of(const char *sample)
{
    return g_ascii_strtoll(sample, NULL, 10);
}

static int
compare_times(gconstpointer a, gconstpointer b)
{
    int64_t x = time_of(*(char *const *)a), y = time_of(*(char *const *)b);

    return x < y ? -1 : x > y;
}

static gboolean
same_time(gconstpointer a, gconstpointer b)
{
    return time_of(a) == time_of(b);
}

/* Returns: -1 unless @text is a finite number */
static double
number_of(const char *text)
{
    char *end;
    double value = g_ascii_strtod(text, &end);

    return end != text && isfinite(value) ? value : -1;
}

/* ------------------------------------------------------------------ taking a sample */

static void
append_value(GString *sample, double value)
{
    g_string_append_c(sample, ' ');
    if (value >= 0) {
        exposition_append_number(sample, value);
    } else {
        g_string_append_c(sample, '-');
    }
}

static void
append_node(GString *sample, const char *node, char **fields)
{
    double load[3] = { -1, -1, -1 };

    getloadavg(load, G_N_ELEMENTS(load));
    g_string_append_printf(sample, "\nnode/%s", node);
    for (const Column *column = node_columns; column->metric != NULL; column++) {
        int source = column->source;

        append_value(sample, source < 0                            ? load[-source]
                             : source < (int)g_strv_length(fields) ? number_of(fields[source])
                                                                   : -1);
    }
}

static void
append_vms(GString *sample, ClusterView *view, const char *node)
{
    g_autoptr(GPtrArray) vms = view_samples(view);

    for (guint i = 0; i < vms->len; i++) {
        const ViewSample *vm = vms->pdata[i];
        bool running = strcmp(vm->status, "running") == 0;

        if (strcmp(vm->node, node) != 0) {
            continue;
        }
        g_string_append_printf(sample, "\n%s/%u", vm->type, vm->vmid);
        for (const Column *column = vm_columns;
             column->metric != NULL && (running || !column->only_running); column++) {
            append_value(sample, vm->values[column->source]);
        }
    }
}

static void
append_storages(GString *sample, ClusterView *view, const char *node)
{
    g_autoptr(JsonArray) rows = view_rows(view, "storage");

    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);

        if (strcmp(q_json_string(row, "node", ""), node) == 0
            && strcmp(q_json_string(row, "status", ""), "available") == 0) {
            g_string_append_printf(sample, "\n%s", q_json_string(row, "id", ""));
            append_value(sample, (double)q_json_int(row, "maxdisk", -1));
            append_value(sample, (double)q_json_int(row, "disk", -1));
        }
    }
}

/* Returns: (nullable): the sample, if quorate-schedd has taken one after @after_s and until
 * @until_s */
static char *
take_sample(CfsClient *cfs, ClusterView *view, int64_t after_s, int64_t until_s)
{
    const char *node = cfs_client_node(cfs);
    g_autofree char *key = g_strconcat("rrd/pve-node-9.0/", node, NULL);
    g_autofree char *line = cfs_status_get(cfs, NULL, key, NULL);
    g_auto(GStrv) fields = g_strsplit(line != NULL ? line : "", ":", -1);
    int64_t time_s = g_strv_length(fields) > NODE_TIME_FIELD ? time_of(fields[NODE_TIME_FIELD]) : 0;

    if (time_s <= MAX(after_s, 0) || time_s > until_s) {
        return NULL;
    }
    GString *sample = g_string_new(NULL);
    g_string_printf(sample, "%" PRId64, time_s);
    append_node(sample, node, fields);
    append_vms(sample, view, node);
    append_storages(sample, view, node);
    return g_string_free(sample, FALSE);
}

/* ------------------------------------------------------------------ the history */

/* The files are a ring. */
static char *
slot_path(int64_t slot)
{
    return g_strdup_printf(SAMPLES_DIR "/%" PRId64, slot % SLOTS);
}

typedef struct {
    ClusterView *view;
    int64_t slot, recorded_s;
} Recorder;

static int64_t
first_free_slot(void)
{
    int64_t newest_s = 0, next = 0;

    for (int64_t slot = 0; slot < SLOTS; slot++) {
        g_autofree char *path = slot_path(slot);
        g_autofree char *sample = q_file_read(path, SAMPLE_MAX_BYTES, NULL, NULL);

        if (sample != NULL && time_of(sample) > newest_s) {
            newest_s = time_of(sample);
            next = slot + 1;
        }
    }
    return next;
}

static bool
record(JobRun *run, GError **error)
{
    Recorder *recorder = run->data;
    int64_t now_s = q_clock_wall_s();
    int64_t after_s = recorder->recorded_s <= now_s ? recorder->recorded_s : 0; /* a clock jump */
    bool is_due = now_s - after_s >= STATS_SAMPLE_S + SETTLE_S && view_is_ready(recorder->view);
    g_autofree char *sample =
        is_due ? take_sample(run->cfs, recorder->view, after_s, now_s - SETTLE_S) : NULL;

    if (sample == NULL) {
        return true;
    }
    g_autofree char *path = slot_path(recorder->slot);
    if (!q_file_make_dir(SAMPLES_DIR, 0700, error)
        || !q_file_write_atomic(path, sample, strlen(sample), 0600, error)) {
        return false;
    }
    recorder->slot++;
    recorder->recorded_s = time_of(sample);
    return true;
}

static const JobRow record_job = {
    .name = "metrics-history",
    .action = "record the history of /cluster/metrics/export",
    .run = record,
    .interval_ms = POLL_S * 1000L,
    .deadline_ms = 2 * 60 * 1000,
};

void
monitor_samples_record(Runner *runner, ClusterView *view)
{
    runner_add(runner, &record_job,
               g_memdup2(&(Recorder){ view, first_free_slot() }, sizeof(Recorder)));
}

GPtrArray *
monitor_samples_read(CfsClient *cfs, ClusterView *view, bool history, int64_t after_s)
{
    GPtrArray *samples = g_ptr_array_new_with_free_func(g_free);
    int64_t oldest_s = MAX(after_s, q_clock_wall_s() - HISTORY_S);
    char *newest = take_sample(cfs, view, oldest_s, G_MAXINT64);

    if (newest != NULL) {
        g_ptr_array_add(samples, newest);
    }
    for (int64_t slot = 0; history && slot < SLOTS; slot++) {
        g_autofree char *path = slot_path(slot);
        g_autofree char *sample = q_file_read(path, SAMPLE_MAX_BYTES, NULL, NULL);

        /* The newest is usually in a slot too, and a restart can record a sample twice. */
        if (sample != NULL && time_of(sample) > oldest_s
            && !g_ptr_array_find_with_equal_func(samples, sample, same_time, NULL)) {
            g_ptr_array_add(samples, g_steal_pointer(&sample));
        }
    }
    g_ptr_array_sort(samples, compare_times);
    return samples;
}

/* ------------------------------------------------------------------ the response */

static void
append_points(GString *out, const char *line, int64_t time_s)
{
    g_auto(GStrv) words = g_strsplit(line, " ", -1);
    const Column *column = g_str_has_prefix(line, "node/")      ? node_columns
                           : g_str_has_prefix(line, "storage/") ? storage_columns
                                                                : vm_columns;

    for (guint i = 1; words[0] != NULL && words[i] != NULL && column->metric != NULL;
         i++, column++) {
        double value = number_of(words[i]);

        if (value < 0) {
            continue;
        }
        g_string_append(out, out->str[out->len - 1] == '[' ? "{\"id\":" : ",{\"id\":");
        q_json_write_string(out, words[0]);
        g_string_append_printf(
            out, ",\"metric\":\"%s\",\"timestamp\":%" PRId64 ",\"type\":\"%s\",\"value\":",
            column->metric, time_s,
            q_is_word_of("net_in net_out disk_read disk_write", column->metric) ? "derive"
                                                                                : "gauge");
        exposition_append_number(out, value);
        g_string_append_c(out, '}');
    }
}

GBytes *
monitor_samples_json(GPtrArray *samples, GError **error)
{
    g_autoptr(GString) out = g_string_new("{\"data\":[");

    g_ptr_array_sort(samples, compare_times);
    for (guint i = 0; i < samples->len; i++) {
        g_auto(GStrv) lines = g_strsplit(samples->pdata[i], "\n", -1);

        for (guint k = 1; lines[0] != NULL && lines[k] != NULL; k++) {
            append_points(out, lines[k], time_of(lines[0]));
        }
        if (out->len > JSON_MAX_BYTES) {
            q_set_error(error, Q_ERROR_FULL,
                        "cannot export the metrics: they exceed 60 MiB; narrow the request with "
                        "start-time or node-list");
            return NULL;
        }
    }
    g_string_append(out, "]}");
    return g_string_free_to_bytes(g_steal_pointer(&out));
}
