#include "replication/core/verification.h"
#include <string.h>
#include "base/json.h"
#include "replication/core/calendar.h"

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
        g_free(record->target);
        g_free(record->error);
        g_ptr_array_unref(record->damaged);
        g_free(record);
    }
}

DamagedVolume *
verification_find(const Verification *record, const char *volid)
{
    for (guint i = 0; i < record->damaged->len; i++) {
        DamagedVolume *volume = record->damaged->pdata[i];

        if (strcmp(volume->volid, volid) == 0) {
            return volume;
        }
    }
    return NULL;
}

static GArray *
ranges_of(Verification *record, const char *volid)
{
    DamagedVolume *volume = verification_find(record, volid);

    if (volume == NULL) {
        volume = g_new(DamagedVolume, 1);
        *volume = (DamagedVolume){ g_strdup(volid), g_array_new(FALSE, FALSE, sizeof(ByteRange)) };
        g_ptr_array_add(record->damaged, volume);
    }
    return volume->ranges;
}

static int64_t
gap_after(const ByteRange *range)
{
    return (int64_t)(range[1].offset - (range->offset + range->length));
}

void
verification_add(Verification *record, const char *volid, ByteRange range)
{
    GArray *ranges = ranges_of(record, volid);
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
parse_volume(JsonObject *volumes, const char *volid, JsonNode *node, gpointer record)
{
    JsonArray *rows = q_json_array(volumes, volid);

    ranges_of(record, volid);
    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonNode *row = json_array_get_element(rows, i);

        if (!JSON_NODE_HOLDS_OBJECT(row)) {
            continue;
        }
        int64_t offset = q_json_int(json_node_get_object(row), "offset", -1);
        int64_t length = q_json_int(json_node_get_object(row), "length", 0);
        if (offset >= 0 && length > 0) {
            verification_add(record, volid, (ByteRange){ (uint64_t)offset, (uint64_t)length });
        }
    }
}

Verification *
verification_parse(const char *text, const char *target)
{
    g_autoptr(JsonObject) object =
        text != NULL && *text != '\0' ? q_json_parse_object(text, -1, NULL) : NULL;
    Verification *record = g_new0(Verification, 1);

    record->target = g_strdup(target);
    record->damaged = g_ptr_array_new_with_free_func(damaged_free);
    record->scheduled_s = object != NULL ? q_json_int(object, "scheduled", 0) : 0;
    if (object == NULL || strcmp(q_json_string(object, "target", ""), target) != 0) {
        return record;
    }
    record->started_s = q_json_int(object, "started", 0);
    record->differing_bytes = (uint64_t)q_json_int(object, "differing", 0);
    record->error = g_strdup(q_json_string(object, "error", NULL));
    if (q_json_object(object, "damaged") != NULL) {
        json_object_foreach_member(q_json_object(object, "damaged"), parse_volume, record);
    }
    return record;
}

char *
verification_text(const Verification *record)
{
    g_autoptr(JsonObject) object = q_json_with_string("target", record->target);
    JsonObject *volumes = json_object_new();

    json_object_set_int_member(object, "started", record->started_s);
    json_object_set_int_member(object, "scheduled", record->scheduled_s);
    json_object_set_int_member(object, "differing", (int64_t)record->differing_bytes);
    q_json_set_optional(object, "error", record->error);
    for (guint i = 0; i < record->damaged->len; i++) {
        const DamagedVolume *volume = record->damaged->pdata[i];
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
    json_object_set_object_member(object, "damaged", volumes);
    return q_json_object_text(object, Q_JSON_COMPACT);
}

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

const char *
verification_state(const Verification *record)
{
    return verification_needs_repair(record) ? "differs"
           : record->error != NULL           ? "failed"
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
