#include "stats/archive.h"
#include <errno.h>
#include <glob.h>
#include <math.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include "base/sorted.h"
#include "stats/rrd.h"
#include "stats/timeline.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/paths.h"

#define FILES_DIR Q_STATE_DIR "/rrd"
#define WAITING_DIR Q_RUN_DIR "/stats"
#define WAITING WAITING_DIR "/waiting"       /* a line each: KEY TIME:VALUE:… */
#define TAKEN WAITING_DIR "/waiting.writing" /* the same, while it goes into the files */
#define VM_PREFIX "pve-vm-"
#define NODE_PREFIX "pve-node-"
#define STORAGE_PREFIX "pve-storage-"
#define TIMELINE WAITING_DIR "/timeline"
#define STORED_TIMELINE FILES_DIR "/timeline" /* as of the last write, for the next boot */
#define CLUSTER_ID WAITING_DIR "/cluster-id"
#define STORED_CLUSTER_ID FILES_DIR "/cluster-id" /* likewise */

enum {
    TIMELINE_MAX_BYTES = 1024,
    CLUSTER_ID_MAX_BYTES = 256,
    WAITING_MAX_BYTES = 256 * 1024 * 1024,
    HEARTBEAT_S = 150,
    FRESH_S = 90, /* of lines that come once a minute none is missed; one that is kept twice counts
                     once */
};

/* What a line of each kind has: fields for the moment only, the time, columns. Counters (a "+" in
 * front) are kept as rates. */
static const struct {
    const char *prefix;
    int live_fields;
    const char *columns;
} kinds[] = {
    { NODE_PREFIX, 2,
      "loadavg maxcpu cpu iowait memtotal memused swaptotal swapused roottotal rootused +netin "
      "+netout memavailable arcsize pressurecpusome pressureiosome pressureiofull "
      "pressurememorysome pressurememoryfull" },
    { VM_PREFIX, 4,
      "maxcpu cpu maxmem mem maxdisk disk +netin +netout +diskread +diskwrite memhost "
      "pressurecpusome pressurecpufull pressureiosome pressureiofull pressurememorysome "
      "pressurememoryfull" },
    { STORAGE_PREFIX, 0, "total used" },
};

static const char *const archives[] = {
    "RRA:AVERAGE:0.5:1:1440",    "RRA:AVERAGE:0.5:30:1440", "RRA:AVERAGE:0.5:360:1440",
    "RRA:AVERAGE:0.5:10080:570", "RRA:MAX:0.5:1:1440",      "RRA:MAX:0.5:30:1440",
    "RRA:MAX:0.5:360:1440",      "RRA:MAX:0.5:10080:570",
};

static int
kind_of(const char *key)
{
    for (int i = 0; i < (int)G_N_ELEMENTS(kinds); i++) {
        if (g_str_has_prefix(key, kinds[i].prefix) && strstr(key, "..") == NULL) {
            return i;
        }
    }
    return -1;
}

/* ------------------------------------------------------------------ the time axis */

static StatsTimeline
read_timeline(void)
{
    g_autofree char *text = q_file_read(TIMELINE, TIMELINE_MAX_BYTES, NULL, NULL);

    if (text == NULL) {
        text = q_file_read(STORED_TIMELINE, TIMELINE_MAX_BYTES, NULL, NULL);
    }
    return stats_timeline_parse(text);
}

static StatsTimeline
timeline_at(int64_t now_s)
{
    StatsTimeline timeline = read_timeline();

    stats_timeline_advance(&timeline, now_s, q_clock_boot_ms() / 1000);
    return timeline;
}

static bool
write_timeline(const char *path, const StatsTimeline *timeline, GError **error)
{
    g_autofree char *text = stats_timeline_text(timeline);

    return q_file_write_atomic(path, text, strlen(text), 0644, error);
}

/* ------------------------------------------------------------------ what waits */

/* "KEY:live:…:TIME:VALUE:…" → "KEY TIME:VALUE:…" with as many values as there are columns; NULL if
 * it is not current or none of ours. */
static char *
waiting_line(const char *line, int64_t now_s, int64_t shift_s)
{
    g_auto(GStrv) fields = g_strsplit(line, ":", -1);
    int kind = fields[0] != NULL ? kind_of(fields[0]) : -1;

    if (kind < 0 || (int)g_strv_length(fields) < kinds[kind].live_fields + 2) {
        return NULL;
    }
    char **field = fields + 1 + kinds[kind].live_fields;
    int64_t time_s = g_ascii_strtoll(*field, NULL, 10);
    if (time_s <= now_s - FRESH_S || time_s >= now_s + FRESH_S) {
        return NULL;
    }
    GString *out = g_string_new(fields[0]);
    g_string_append_printf(out, " %" G_GINT64_FORMAT, time_s - shift_s);
    field++;
    for (const char *column = kinds[kind].columns; column != NULL;) {
        const char *value = *field != NULL && **field != '\0' ? *field++ : "U";
        g_string_append_printf(out, ":%s", value);
        column = strchr(column, ' ');
        column = column != NULL ? column + 1 : NULL;
    }
    g_string_append_c(out, '\n');
    return g_string_free(out, FALSE);
}

/* @line: begins with a key */
static bool
is_of_destroyed_vm(const char *line, gpointer vms)
{
    const char *slash = g_str_has_prefix(line, VM_PREFIX) ? strchr(line, '/') : NULL;
    g_autofree char *vmid = slash != NULL ? g_strndup(slash + 1, strcspn(slash + 1, ": ")) : NULL;

    return vms != NULL && vmid != NULL && !json_object_has_member(vms, vmid);
}

bool
stats_archive_note(const char *text, JsonObject *vms, int64_t now_s, GError **error)
{
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);
    StatsTimeline timeline = timeline_at(now_s);

    if (!q_file_make_dir(WAITING_DIR, 0700, error) || !write_timeline(TIMELINE, &timeline, error)) {
        return false;
    }
    FILE *file = fopen(WAITING, "ae");
    if (file == NULL) {
        return q_set_error_errno(error, errno, "cannot store statistics in " WAITING);
    }
    for (char **line = lines; *line != NULL; line++) {
        g_autofree char *kept = waiting_line(*line, now_s, timeline.shift_s);
        if (kept != NULL && !is_of_destroyed_vm(kept, vms)) {
            fputs(kept, file);
        }
    }
    return fclose(file) == 0
           || q_set_error_errno(error, errno, "cannot store statistics in " WAITING);
}

/* Key → GPtrArray of "TIME:VALUE:…", oldest first. @only (nullable): no other key. */
static void
take_waiting(const char *path, const char *only, GHashTable *all)
{
    g_autofree char *text = q_file_read(path, WAITING_MAX_BYTES, NULL, NULL);
    g_auto(GStrv) lines = g_strsplit(text != NULL ? text : "", "\n", -1);

    for (char **line = lines; *line != NULL; line++) {
        char *blank = strchr(*line, ' ');
        if (blank == NULL) {
            continue;
        }
        *blank = '\0';
        if (only != NULL && strcmp(only, *line) != 0) {
            continue;
        }
        GPtrArray *samples = g_hash_table_lookup(all, *line);
        if (samples == NULL) {
            samples = g_ptr_array_new_with_free_func(g_free);
            g_hash_table_insert(all, g_strdup(*line), samples);
        }
        g_ptr_array_add(samples, g_strdup(blank + 1));
    }
}

static GHashTable *
samples_new(void)
{
    return g_hash_table_new_full(g_str_hash, g_str_equal, g_free,
                                 (GDestroyNotify)g_ptr_array_unref);
}

/* ------------------------------------------------------------------ into a file */

static bool
failed(const Rrd *rrd, const char *file, GError **error)
{
    q_set_error(error, Q_ERROR_IO, "%s: %s", file, rrd->error());
    rrd->clear();
    return false;
}

static bool
create(const Rrd *rrd, const char *file, int kind, int64_t before_s, GError **error)
{
    g_auto(GStrv) columns = g_strsplit(kinds[kind].columns, " ", -1);
    g_autoptr(GPtrArray) argv = g_ptr_array_new_with_free_func(g_free);

    for (char **column = columns; *column != NULL; column++) {
        bool counter = **column == '+';
        g_ptr_array_add(argv, g_strdup_printf("DS:%s:%s:%d:0:U", *column + counter,
                                              counter ? "DERIVE" : "GAUGE", HEARTBEAT_S));
    }
    for (size_t i = 0; i < G_N_ELEMENTS(archives); i++) {
        g_ptr_array_add(argv, g_strdup(archives[i]));
    }
    return rrd->create(file, STATS_ARCHIVE_STEP_S, before_s, (int)argv->len,
                       (const char **)argv->pdata)
               == 0
           || failed(rrd, file, error);
}

/* Samples that the file has already, or that are out of order, are left out. */
static bool
apply(const Rrd *rrd, const char *file, const char *key, const GPtrArray *samples, GError **error)
{
    g_autoptr(GPtrArray) argv = g_ptr_array_new();
    int64_t last_s = g_ascii_strtoll(samples->pdata[0], NULL, 10) - 1;

    if (access(file, F_OK) != 0) {
        if (!create(rrd, file, kind_of(key), last_s, error)) {
            return false;
        }
    } else {
        last_s = rrd->last(file);
        if (last_s < 0) {
            return failed(rrd, file, error);
        }
    }
    for (guint i = 0; i < samples->len; i++) {
        int64_t time_s = g_ascii_strtoll(samples->pdata[i], NULL, 10);
        if (time_s > last_s) {
            g_ptr_array_add(argv, samples->pdata[i]);
            last_s = time_s;
        }
    }
    return argv->len == 0
           || rrd->update(file, NULL, (int)argv->len, (const char **)argv->pdata) == 0
           || failed(rrd, file, error);
}

static void
write_all(const Rrd *rrd, GHashTable *all)
{
    g_autoptr(GPtrArray) keys = q_sorted_keys(all);

    for (guint i = 0; i < keys->len; i++) {
        g_autoptr(GError) error = NULL;
        g_autofree char *file = g_strdup_printf(FILES_DIR "/%s", (char *)keys->pdata[i]);
        g_autofree char *folder = g_path_get_dirname(file);
        if (!q_file_make_dir(folder, 0755, &error)
            || !apply(rrd, file, keys->pdata[i], g_hash_table_lookup(all, keys->pdata[i]),
                      &error)) {
            q_warn("statistics: half an hour is missing in %s", error->message);
        }
    }
}

static bool
store_cluster_id(GError **error)
{
    g_autofree char *id = q_file_read(CLUSTER_ID, CLUSTER_ID_MAX_BYTES, NULL, NULL);

    return id == NULL || q_file_write_atomic(STORED_CLUSTER_ID, id, strlen(id), 0644, error);
}

bool
stats_archive_write(GError **error)
{
    const Rrd *rrd = rrd_load(error);

    if (rrd == NULL) {
        return false;
    }
    StatsTimeline timeline = read_timeline();
    g_autoptr(GError) unstored = NULL;
    timeline.boot_s = 0;
    if (!q_file_make_dir(FILES_DIR, 0755, &unstored) || !store_cluster_id(&unstored)
        || !write_timeline(STORED_TIMELINE, &timeline, &unstored)) {
        q_warn("statistics: %s", unstored->message);
    }
    /* What a killed daemon had taken comes first; its samples may be in some files already. */
    for (int i = 0; i < 2; i++) {
        if (access(TAKEN, F_OK) != 0 && rename(WAITING, TAKEN) != 0) {
            return errno == ENOENT || q_set_error_errno(error, errno, "cannot rename " WAITING);
        }
        g_autoptr(GHashTable) all = samples_new();
        take_waiting(TAKEN, NULL, all);
        write_all(rrd, all);
        unlink(TAKEN);
    }
    return true;
}

/* ------------------------------------------------------------------ destroyed VMs */

static bool
prune_waiting(const char *path, bool (*is_obsolete)(const char *line, gpointer data), gpointer data,
              GError **error)
{
    size_t length = 0;
    g_autofree char *text = q_file_read(path, WAITING_MAX_BYTES, &length, NULL);
    g_autoptr(GString) kept = g_string_sized_new(length);

    for (const char *line = text, *end; line != NULL && (end = strchr(line, '\n')) != NULL;
         line = end + 1) {
        if (!is_obsolete(line, data)) {
            g_string_append_len(kept, line, end + 1 - line);
        }
    }
    return kept->len == length || q_file_write_atomic(path, kept->str, kept->len, 0644, error);
}

bool
stats_archive_prune(JsonObject *vms, GError **error)
{
    g_autoptr(GPtrArray) versions = q_dir_names(FILES_DIR, VM_PREFIX "*");

    for (guint i = 0; i < versions->len; i++) {
        g_autofree char *directory = g_build_filename(FILES_DIR, versions->pdata[i], NULL);
        g_autoptr(GPtrArray) names = q_dir_names(directory, "*");

        for (guint n = 0; n < names->len; n++) {
            g_autofree char *file = g_build_filename(directory, names->pdata[n], NULL);

            if (!json_object_has_member(vms, names->pdata[n]) && unlink(file) != 0) {
                return q_set_error_errno(error, errno, "cannot remove %s", file);
            }
        }
    }
    return prune_waiting(TAKEN, is_of_destroyed_vm, vms, error)
           && prune_waiting(WAITING, is_of_destroyed_vm, vms, error);
}

/* ------------------------------------------------------------------ an earlier cluster */

/* @line: begins with a key */
static bool
is_not_of_host(const char *line, gpointer node)
{
    const char *slash = g_str_has_prefix(line, NODE_PREFIX) ? strchr(line, '/') : NULL;
    g_autofree char *name = slash != NULL ? g_strndup(slash + 1, strcspn(slash + 1, " ")) : NULL;

    return g_strcmp0(name, node) != 0;
}

/* @pattern: a glob below FILES_DIR */
static bool
remove_files(const char *pattern, char *node, GError **error)
{
    g_autofree char *path = g_build_filename(FILES_DIR, pattern, NULL);
    glob_t found = { 0 };
    size_t count = glob(path, 0, NULL, &found) == 0 ? found.gl_pathc : 0;
    bool ok = true;

    for (size_t i = 0; ok && i < count; i++) {
        const char *file = found.gl_pathv[i];

        ok = !is_not_of_host(file + strlen(FILES_DIR "/"), node) || unlink(file) == 0
             || q_set_error_errno(error, errno, "cannot remove %s", file);
    }
    globfree(&found);
    return ok;
}

/* VM IDs and the names of nodes and storages have a meaning only within one cluster. */
static bool
remove_earlier_cluster(const char *node, GError **error)
{
    g_autofree char *host = g_strdup(node);

    return remove_files(VM_PREFIX "*/*", host, error)
           && remove_files(NODE_PREFIX "*/*", host, error)
           && remove_files(STORAGE_PREFIX "*/*/*", host, error)
           && prune_waiting(TAKEN, is_not_of_host, host, error)
           && prune_waiting(WAITING, is_not_of_host, host, error);
}

bool
stats_archive_bind(const char *cluster_id, const char *node, GError **error)
{
    g_autofree char *known = q_file_read(CLUSTER_ID, CLUSTER_ID_MAX_BYTES, NULL, NULL);

    if (known == NULL) {
        known = q_file_read(STORED_CLUSTER_ID, CLUSTER_ID_MAX_BYTES, NULL, NULL);
    }
    if (g_strcmp0(known, cluster_id) == 0) {
        return true;
    }
    /* Releases up to 0.4.0 stored no id, and an upgrade keeps their statistics. */
    return (known == NULL || remove_earlier_cluster(node, error))
           && q_file_make_dir(WAITING_DIR, 0700, error)
           && q_file_write_atomic(CLUSTER_ID, cluster_id, strlen(cluster_id), 0644, error);
}

/* ------------------------------------------------------------------ reading */

static const struct {
    const char *name;
    int step_s, rows;
} timeframes[] = {
    { "hour", 60, 60 },      { "day", 60, 1440 },     { "week", 1800, 336 },
    { "month", 1800, 1440 }, { "year", 21600, 1440 }, { "decade", 604800, 570 },
};

static int
find_timeframe(const char *name)
{
    int frame = 0;

    while (frame + 1 < (int)G_N_ELEMENTS(timeframes) && strcmp(timeframes[frame].name, name) != 0) {
        frame++;
    }
    return frame;
}

/* As of an archive without samples: clients divide by the number of rows. */
static JsonArray *
rows_without_samples(const char *timeframe, int64_t now_s)
{
    int frame = find_timeframe(timeframe);
    int64_t step_s = timeframes[frame].step_s;
    JsonArray *rows = json_array_new();

    for (int age = timeframes[frame].rows - 1; age >= 0; age--) {
        JsonObject *row = json_object_new();

        json_object_set_int_member(row, "time", (now_s / step_s - age) * step_s);
        json_array_add_object_element(rows, row);
    }
    return rows;
}

static JsonArray *
fetch(const Rrd *rrd, const char *file, const char *timeframe, const char *function, int64_t now_s,
      GError **error)
{
    StatsTimeline timeline = timeline_at(now_s);
    int frame = find_timeframe(timeframe);
    unsigned long columns, step;
    char **names;
    double *values;

    step = (unsigned long)timeframes[frame].step_s;
    time_t end = (time_t)(timeline.last_s / (int64_t)step * (int64_t)step);
    time_t start = end - (time_t)step * timeframes[frame].rows;
    if (rrd->fetch(file, function, &start, &end, &step, &columns, &names, &values) != 0) {
        failed(rrd, file, error);
        return NULL;
    }
    JsonArray *rows = json_array_new();
    const double *value = values;
    /* The row behind the end is of a time that is not over. */
    for (time_t time = start + (time_t)step; time <= end && time <= timeline.last_s;
         time += (time_t)step) {
        JsonObject *row = json_object_new();
        json_object_set_int_member(row, "time", time + timeline.shift_s);
        for (unsigned long i = 0; i < columns; i++, value++) {
            if (!isnan(*value)) {
                json_object_set_double_member(row, names[i], *value);
            }
        }
        json_array_add_object_element(rows, row);
    }
    for (unsigned long i = 0; i < columns; i++) {
        rrd->free(names[i]);
    }
    rrd->free(names);
    rrd->free(values);
    return rows;
}

/* A copy in memory, so that what waits can be put in without writing to the disk. */
static bool
copy_file(const char *key, const char *to, GError **error)
{
    g_autofree char *file = g_strdup_printf(FILES_DIR "/%s", key);
    gsize length;
    g_autofree char *bytes = q_file_read(file, WAITING_MAX_BYTES, &length, NULL);

    if (bytes == NULL) {
        return true; /* nothing was written yet */
    }
    FILE *copy = fopen(to, "we");
    bool ok = copy != NULL && fwrite(bytes, 1, length, copy) == length;
    if (copy != NULL) {
        ok = fclose(copy) == 0 && ok;
    }
    return ok || q_set_error_errno(error, errno, "cannot write %s", to);
}

JsonArray *
stats_archive_read(const char *key, const char *timeframe, const char *function, int64_t now_s,
                   GError **error)
{
    const Rrd *rrd = rrd_load(error);
    g_autoptr(GHashTable) waiting = samples_new();
    static gint count;
    g_autofree char *copy =
        g_strdup_printf(WAITING_DIR "/read.%d.%d", (int)getpid(), g_atomic_int_add(&count, 1));
    JsonArray *rows = NULL;

    if (rrd == NULL || !q_file_make_dir(WAITING_DIR, 0700, error)) {
        return NULL;
    }
    /* First what waits: what goes into the file meanwhile is then in both, and counts once. */
    take_waiting(TAKEN, key, waiting);
    take_waiting(WAITING, key, waiting);
    const GPtrArray *samples = g_hash_table_lookup(waiting, key);
    if (copy_file(key, copy, error) && (samples == NULL || apply(rrd, copy, key, samples, error))) {
        rows = access(copy, F_OK) == 0 ? fetch(rrd, copy, timeframe, function, now_s, error)
                                       : rows_without_samples(timeframe, now_s);
    }
    unlink(copy);
    return rows;
}
