#include "replication/core/verification.h"
#include <string.h>
#include "base/json_fields.h"
#include "base/shared_record.h"
#include "replication/core/calendar.h"

static const QJsonField fields[] = {
    Q_JSON_FIELD(Verification, target, "target", Q_FIELD_TEXT, .is_required = true),
    Q_JSON_FIELD(Verification, source, "source", Q_FIELD_STRING),
    Q_JSON_FIELD(Verification, started_s, "started", Q_FIELD_INT, .is_required = true),
    Q_JSON_FIELD(Verification, scheduled_s, "scheduled", Q_FIELD_INT, .is_required = true),
    Q_JSON_FIELD(Verification, differing_bytes, "differing", Q_FIELD_INT, .is_required = true),
    Q_JSON_FIELD(Verification, error, "error", Q_FIELD_STRING),
    Q_JSON_FIELD(Verification, replica_unreadable, "replica-unreadable", Q_FIELD_BOOL,
                 .is_required = true),
    Q_JSON_FIELD(Verification, waits, "waits", Q_FIELD_STRING),
    Q_JSON_FIELD(Verification, forced, "forced", Q_FIELD_BOOL, .is_required = true),
    Q_JSON_FIELD(Verification, is_lost, "lost", Q_FIELD_BOOL, .is_required = true),
    { 0 },
};

static void
damaged_free(gpointer data)
{
    DamagedVolume *volume = data;

    g_free(volume->volid);
    g_array_unref(volume->ranges);
    g_free(volume);
}

void
verification_free(Verification *record)
{
    if (record != NULL) {
        q_json_fields_clear(fields, record);
        g_ptr_array_unref(record->source_damaged);
        g_ptr_array_unref(record->damaged);
        g_free(record);
    }
}

/* ------------------------------------------------------------------ lists of DamagedVolume */

static DamagedVolume *
find_volume(const GPtrArray *volumes, const char *volid)
{
    for (guint i = 0; i < volumes->len; i++) {
        DamagedVolume *volume = volumes->pdata[i];

        if (strcmp(volume->volid, volid) == 0) {
            return volume;
        }
    }
    return NULL;
}

static GArray *
ranges_of(GPtrArray *volumes, const char *volid)
{
    DamagedVolume *volume = find_volume(volumes, volid);

    if (volume == NULL) {
        volume = g_new(DamagedVolume, 1);
        *volume = (DamagedVolume){ g_strdup(volid), g_array_new(FALSE, FALSE, sizeof(ByteRange)) };
        g_ptr_array_add(volumes, volume);
    }
    return volume->ranges;
}

static int64_t
gap_after(const ByteRange *range)
{
    return (int64_t)(range[1].offset - (range->offset + range->length));
}

static void
add_range(GPtrArray *volumes, const char *volid, ByteRange range)
{
    GArray *ranges = ranges_of(volumes, volid);
    guint at = ranges->len;

    while (at > 0 && g_array_index(ranges, ByteRange, at - 1).offset > range.offset) {
        at--;
    }
    g_array_insert_val(ranges, at, range);
    while (ranges->len > 1) {
        ByteRange *all = &g_array_index(ranges, ByteRange, 0), *closest = all;

        for (guint i = 1; i + 1 < ranges->len; i++) {
            closest = gap_after(&all[i]) < gap_after(closest) ? &all[i] : closest;
        }
        if (gap_after(closest) > 0 && ranges->len <= VERIFICATION_RANGES_MAX) {
            break;
        }
        closest->length =
            MAX(closest->length, closest[1].offset + closest[1].length - closest->offset);
        g_array_remove_index(ranges, (guint)(closest - all) + 1);
    }
}

static void
add_all(GPtrArray *to, const GPtrArray *from)
{
    for (guint i = 0; i < from->len; i++) {
        const DamagedVolume *volume = from->pdata[i];

        for (guint k = 0; k < volume->ranges->len; k++) {
            add_range(to, volume->volid, g_array_index(volume->ranges, ByteRange, k));
        }
    }
}

DamagedVolume *
verification_find(const Verification *record, const char *volid)
{
    return find_volume(record->damaged, volid);
}

void
verification_add(Verification *record, const char *volid, ByteRange range)
{
    add_range(record->damaged, volid, range);
}

void
verification_add_source_damage(Verification *record, const char *volid, ByteRange range)
{
    add_range(record->source_damaged, volid, range);
}

void
verification_set_source_damage(Verification *record, const Verification *found)
{
    g_ptr_array_set_size(record->source_damaged, 0);
    add_all(record->source_damaged, found->source_damaged);
}

/* ------------------------------------------------------------------ the stored form */

static void
parse_volume(JsonObject *volumes, const char *volid, JsonNode *node, gpointer list)
{
    JsonArray *rows = q_json_array(volumes, volid);

    ranges_of(list, volid);
    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonNode *row = json_array_get_element(rows, i);

        if (!JSON_NODE_HOLDS_OBJECT(row)) {
            continue;
        }
        int64_t offset = q_json_int(json_node_get_object(row), "offset", -1);
        int64_t length = q_json_int(json_node_get_object(row), "length", 0);
        if (offset >= 0 && length > 0) {
            add_range(list, volid, (ByteRange){ (uint64_t)offset, (uint64_t)length });
        }
    }
}

static GPtrArray *
parse_volumes(JsonObject *object, const char *name)
{
    GPtrArray *volumes = g_ptr_array_new_with_free_func(damaged_free);

    if (q_json_object(object, name) != NULL) {
        json_object_foreach_member(q_json_object(object, name), parse_volume, volumes);
    }
    return volumes;
}

static Verification *
parse_stored(const char *text)
{
    bool is_damaged = false;
    g_autoptr(JsonObject) object = shared_record_parse(text, "target", &is_damaged);
    Verification *record = q_json_fields_new(fields, object, sizeof *record);

    record->damaged = parse_volumes(object, "damaged");
    record->source_damaged = parse_volumes(object, "source-damaged");
    record->is_lost |= is_damaged;
    /* A record of 0.4.0 lacks this member, which can only make a repair more careful. */
    record->disputed = verification_needs_repair(record) && q_json_bool(object, "disputed", true);
    return record;
}

static Verification *
without_result(const Verification *stored, const char *target)
{
    Verification *record = parse_stored(NULL);

    g_free(record->target);
    record->target = g_strdup(target);
    record->scheduled_s = stored->scheduled_s;
    record->is_lost = stored->is_lost;
    return record;
}

Verification *
verification_parse(const char *text, const char *target)
{
    g_autoptr(Verification) stored = parse_stored(text);

    return target == NULL || strcmp(stored->target, target) == 0 ? g_steal_pointer(&stored)
                                                                 : without_result(stored, target);
}

/* The VM has moved to the recorded target. It may have passed other nodes, so the new target has
 * the source's data, but not necessarily its unreadable blocks. */
static Verification *
reverse(const Verification *stored, const char *target)
{
    Verification *record = without_result(stored, target);

    if (stored->source == NULL) {
        return record;
    }
    record->source = g_strdup(stored->target);
    record->disputed = stored->disputed;
    if (stored->disputed) {
        add_all(record->damaged, stored->damaged);
    }
    if (stored->replica_unreadable) {
        add_all(record->source_damaged, stored->damaged);
    }
    if (strcmp(stored->source, target) == 0) {
        add_all(record->damaged, stored->source_damaged);
        record->replica_unreadable = verification_source_is_damaged(stored);
    }
    if (record->damaged->len > 0 || record->source_damaged->len > 0) {
        record->started_s = stored->started_s;
        record->differing_bytes = MAX(stored->differing_bytes, 1);
    }
    return record;
}

Verification *
verification_parse_for(const char *text, const ReplicationJob *job)
{
    if (job->source == NULL) {
        return verification_parse(text, job->target);
    }
    g_autoptr(Verification) stored = parse_stored(text);
    Verification *record = strcmp(stored->target, job->target) == 0 ? g_steal_pointer(&stored)
                                                                    : reverse(stored, job->target);

    if (g_strcmp0(record->source, job->source) != 0) {
        g_ptr_array_set_size(record->source_damaged, 0);
        g_free(record->source);
        record->source = g_strdup(job->source);
    }
    return record;
}

static JsonObject *
volumes_json(const GPtrArray *list)
{
    JsonObject *volumes = json_object_new();

    for (guint i = 0; i < list->len; i++) {
        const DamagedVolume *volume = list->pdata[i];
        JsonArray *rows = json_array_new();

        for (guint k = 0; k < volume->ranges->len; k++) {
            ByteRange range = g_array_index(volume->ranges, ByteRange, k);
            JsonObject *row = json_object_new();

            json_object_set_int_member(row, "offset", (int64_t)range.offset);
            json_object_set_int_member(row, "length", (int64_t)range.length);
            json_array_add_object_element(rows, row);
        }
        json_object_set_array_member(volumes, volume->volid, rows);
    }
    return volumes;
}

char *
verification_text(const Verification *record)
{
    g_autoptr(JsonObject) object = q_json_fields_write(fields, record);

    json_object_set_object_member(object, "damaged", volumes_json(record->damaged));
    json_object_set_object_member(object, "source-damaged", volumes_json(record->source_damaged));
    json_object_set_int_member(object, "disputed", record->disputed || !record->replica_unreadable);
    return q_json_object_text(object, Q_JSON_COMPACT);
}

/* ------------------------------------------------------------------ decisions */

bool
verification_needs_repair(const Verification *record)
{
    for (guint i = 0; i < record->damaged->len; i++) {
        if (((const DamagedVolume *)record->damaged->pdata[i])->ranges->len > 0) {
            return true;
        }
    }
    return false;
}

bool
verification_source_is_damaged(const Verification *record)
{
    return record->source_damaged->len > 0;
}

bool
verification_suspects(const Verification *record, const char *node)
{
    return (strcmp(record->target, node) == 0 && verification_needs_repair(record))
           || (g_strcmp0(record->source, node) == 0 && verification_source_is_damaged(record));
}

bool
verification_protects_replica(const Verification *record)
{
    if (record->is_lost) {
        return !record->forced;
    }
    return !record->forced && (record->disputed || verification_source_is_damaged(record));
}

RepairStep
verification_repair_step(const Verification *record)
{
    if (!verification_needs_repair(record)) {
        return REPAIR_NONE;
    }
    if (!verification_protects_replica(record)) {
        return REPAIR_OVERWRITE;
    }
    return record->replica_unreadable || verification_source_is_damaged(record) ? REPAIR_WAIT
                                                                                : REPAIR_KEEP_FIRST;
}

bool
verification_repair_is_due(const Verification *record)
{
    return verification_needs_repair(record) && record->waits == NULL;
}

void
verification_end_repair(Verification *record)
{
    if (!verification_needs_repair(record)) {
        record->disputed = record->replica_unreadable = record->forced = false;
        g_clear_pointer(&record->waits, g_free);
    }
}

char *
verification_remedy(const Verification *record, const ReplicationJob *job)
{
    if (verification_needs_repair(record)) {
        return record->waits == NULL
                   ? NULL
                   : g_strdup_printf(
                       "the replica differs from its source and may have the only intact data, so "
                       "its repair waits: %s; to overwrite it: pvesr repair %s --force 1",
                       record->waits, job->id);
    }
    if (record->is_lost) {
        return g_strdup_printf(
            "the record of the last verification was damaged; to repeat it: pvesr verify %s",
            job->id);
    }
    if (!verification_source_is_damaged(record)) {
        return NULL;
    }
    return g_strdup_printf("'%s' has unreadable blocks on node '%s'; to continue from the replica, "
                           "run there: qm migrate %u %s --online",
                           ((const DamagedVolume *)record->source_damaged->pdata[0])->volid,
                           record->source, job->vmid, job->target);
}

const char *
verification_state(const Verification *record)
{
    bool has_failed =
        record->is_lost || record->error != NULL || verification_source_is_damaged(record);

    return verification_needs_repair(record) ? "differs"
           : has_failed                      ? "failed"
           : record->differing_bytes > 0     ? "repaired"
           : record->started_s > 0           ? "ok"
                                             : NULL;
}

VerificationDue
verification_due(const Verification *record, const char *schedule, int64_t now_s, GTimeZone *zone)
{
    if (record->scheduled_s <= 0 || record->scheduled_s > now_s) {
        return VERIFICATION_RESTART_SCHEDULE;
    }
    g_autoptr(Calendar) calendar = calendar_parse(schedule, NULL);
    int64_t next_s = calendar != NULL ? calendar_next(calendar, record->scheduled_s, zone) : 0;
    return next_s > 0 && next_s <= now_s ? VERIFICATION_DUE : VERIFICATION_NOT_DUE;
}

constexpr int64_t HOUR_S = 3600;
constexpr int64_t DAY_S = 24 * HOUR_S;
constexpr int64_t WEEK_S = 7 * DAY_S;

/* Multiples of the golden ratio keep consecutive IDs far apart. */
static int64_t
time_of_week_s(const char *job)
{
    const char *dash = strchr(job, '-');
    uint32_t vmid = (uint32_t)g_ascii_strtoull(job, NULL, 10);
    uint32_t number = dash != NULL ? (uint32_t)g_ascii_strtoull(dash + 1, NULL, 10) : 0;
    uint32_t fraction = vmid * 0x9e3779b9U + number * 0x6a09e667U;

    return (int64_t)((uint64_t)fraction * WEEK_S >> 32);
}

VerificationDue
verification_due_weekly(const Verification *record, const VerificationWeek *week)
{
    if (week->awake_s < HOUR_S) {
        return VERIFICATION_NOT_DUE;
    }
    if (record->scheduled_s <= 0 || record->scheduled_s > week->now_s) {
        return VERIFICATION_RESTART_SCHEDULE;
    }
    int64_t late_s = (week->now_s + WEEK_S - time_of_week_s(week->job)) % WEEK_S;
    int64_t age_s = week->now_s - record->scheduled_s;
    bool is_owed = age_s - late_s >= DAY_S;
    bool is_retry = record->error != NULL && age_s >= DAY_S;
    bool has_paused = week->now_s - week->last_start_s >= MIN(WEEK_S / 2 / week->jobs, DAY_S);

    return (is_owed && late_s < HOUR_S) || ((is_owed || is_retry) && has_paused)
               ? VERIFICATION_DUE
               : VERIFICATION_NOT_DUE;
}

char *
verification_repair_name(const Verification *record, const char *job)
{
    return g_strdup_printf("%s-%" G_GINT64_FORMAT "-%" G_GUINT64_FORMAT, job, record->started_s,
                           record->differing_bytes);
}
