#include "guest/core/migration.h"

#define MIB (1024.0 * 1024)

void
migration_progress_read(JsonObject *answer, MigrationProgress *progress)
{
    JsonObject *ram = q_json_object(answer, "ram");
    const char *error = q_json_string(answer, "error-desc", NULL);

    *progress = (MigrationProgress){
        .qemu = migration_qemu(q_json_string(answer, "status", NULL)),
        .expected_downtime_ms = q_json_int(answer, "expected-downtime", 0),
        .downtime_ms = q_json_int(answer, "downtime", 0),
        .total_ms = q_json_int(answer, "total-time", 0),
        .throttle_percent = q_json_int(answer, "cpu-throttle-percentage", 0),
        .error = g_strdup(error),
    };
    if (ram != NULL) {
        progress->transferred_bytes = q_json_int(ram, "transferred", 0);
        progress->remaining_bytes = q_json_int(ram, "remaining", 0);
        progress->total_bytes = q_json_int(ram, "total", 0);
        progress->dirty_bytes_s =
            q_json_int(ram, "dirty-pages-rate", 0) * q_json_int(ram, "page-size", 4096);
        progress->zero_bytes = q_json_int(ram, "duplicate", 0) * q_json_int(ram, "page-size", 4096);
        progress->passes = q_json_int(ram, "dirty-sync-count", 0);
        JsonNode *speed = json_object_get_member(ram, "mbps");
        progress->mbit_s =
            speed != NULL && JSON_NODE_HOLDS_VALUE(speed) ? json_node_get_double(speed) : 0;
    }
}

void
migration_progress_clear(MigrationProgress *progress)
{
    g_clear_pointer(&progress->error, g_free);
}

char *
migration_size_text(uint64_t bytes)
{
    static const char *const units[] = { "B", "KiB", "MiB", "GiB", "TiB", "PiB" };
    double value = bytes;
    size_t unit = 0;

    while (value >= 1024 && unit + 1 < G_N_ELEMENTS(units)) {
        value /= 1024;
        unit++;
    }
    return g_strdup_printf("%.1f %s", value, units[unit]);
}

char *
migration_progress_text(const MigrationProgress *progress)
{
    g_autofree char *sent = migration_size_text(progress->transferred_bytes);
    g_autofree char *total = migration_size_text(progress->total_bytes);
    g_autofree char *left = migration_size_text(progress->remaining_bytes);
    GString *text = g_string_new(NULL);

    g_string_append_printf(text, "migration active, transferred %s of %s VM-state, %.1f MiB/s",
                           sent, total, progress->mbit_s * 1000 * 1000 / 8 / MIB);
    g_string_append_printf(text, ", remaining %s", left);
    if (progress->expected_downtime_ms > 0) {
        g_string_append_printf(text, ", expected downtime %" G_GINT64_FORMAT " ms",
                               progress->expected_downtime_ms);
    }
    if (progress->throttle_percent > 0) {
        g_string_append_printf(text, ", VM slowed by %d %%", progress->throttle_percent);
    }
    return g_string_free(text, FALSE);
}

char *
migration_time_left_text(const MigrationProgress *progress)
{
    /* Zero pages are mostly met in the first pass. */
    uint64_t sent_bytes =
        progress->transferred_bytes + (progress->passes < 2 ? progress->zero_bytes : 0);
    uint64_t sent_bytes_s = sent_bytes * 1000 / (uint64_t)MAX(progress->total_ms, 1);
    /* After the switch to post-copy, the VM writes on the target. */
    uint64_t dirty_bytes_s = progress->qemu == MIGRATION_QEMU_ACTIVE ? progress->dirty_bytes_s : 0;

    if (sent_bytes_s <= dirty_bytes_s) {
        return g_strdup("unknown");
    }
    uint64_t gain_bytes_s = sent_bytes_s - dirty_bytes_s;
    uint64_t left_s = (progress->remaining_bytes + gain_bytes_s - 1) / gain_bytes_s;
    return g_strdup_printf("%02" G_GUINT64_FORMAT ":%02u:%02u", left_s / 3600,
                           (unsigned)(left_s / 60 % 60), (unsigned)(left_s % 60));
}

bool
migration_stops_soon(const MigrationProgress *progress, int64_t ms)
{
    double bytes_ms = progress->mbit_s * 1000 / 8;

    return progress->qemu != MIGRATION_QEMU_ACTIVE
           || (double)progress->remaining_bytes < bytes_ms * (double)ms;
}

MigrationVerdict
migration_converges(MigrationConvergence *state, const MigrationProgress *progress)
{
    /* The first pass sends what there is; what remains tells something only afterwards. */
    if (progress->passes < 2 || progress->passes == state->last_pass) {
        return MIGRATION_CONVERGES;
    }
    int64_t new_passes = progress->passes - MAX(state->last_pass, 1);
    state->last_pass = progress->passes;
    if (state->least_bytes == 0 || progress->remaining_bytes < state->least_bytes) {
        state->least_bytes = progress->remaining_bytes;
        state->idle_passes = 0;
        return MIGRATION_CONVERGES;
    }
    state->idle_passes += (int)MIN(new_passes, MIGRATION_HOPELESS_PASSES);
    if (state->idle_passes <= MIGRATION_PASSES) {
        return MIGRATION_CONVERGES;
    }
    if (state->downtime_ms < state->cap_ms) {
        state->downtime_ms = MIN(state->downtime_ms * 2, state->cap_ms);
        state->idle_passes = 0;
        return MIGRATION_MORE_DOWNTIME;
    }
    bool slowed = progress->throttle_percent >= MIGRATION_THROTTLE_PERCENT;
    return slowed && state->idle_passes >= MIGRATION_HOPELESS_PASSES ? MIGRATION_HOPELESS
                                                                     : MIGRATION_CONVERGES;
}
