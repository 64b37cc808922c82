#include "replication/replica/labels.h"
#include <string.h>
#include "guest/qemu/changes.h"
#include "replication/replica/damaged.h"
#include "replication/replica/durability.h"
#include "block/image.h"
#include "replication/replica/store.h"
#include "replication/state/volumes.h"
#include "storage/core/chain.h"
#include "storage/volume/label.h"
#include "storage/volume/volume.h"
#include "sys/log.h"
#include "sys/record.h"

/* A label is "VMID,POSITION,TIME,SERIAL,MARK,POINT". Later releases may append fields.
 * One that this release would misread begins with its format version instead, as in "v6,". */
enum { FIELD_VMID, FIELD_POSITION, FIELD_TIME, FIELD_SERIAL, FIELD_MARK, FIELD_POINT, FIELDS };

void
copy_label_clear(CopyLabel *label)
{
    g_free(label->mark);
    g_free(label->point);
    g_free(label->uuid);
    *label = (CopyLabel){ 0 };
}

static bool
parse(const char *text, uint32_t vmid, const char *volid, CopyLabel *label, GError **error)
{
    g_auto(GStrv) fields = g_strsplit(text, ",", -1);

    if (*text == 'v' && !q_record_check_format(volid, g_ascii_strtoll(text + 1, NULL, 10), error)) {
        return q_prefix_error(error, "the label of ");
    }
    if (!g_str_is_ascii(text) || !g_ascii_isdigit(*text) || g_strv_length(fields) < FIELDS) {
        label->damaged = *text != '\0';
        return true;
    }
    if (g_ascii_strtoull(fields[FIELD_VMID], NULL, 10) != vmid) {
        return true;
    }
    label->position = data_position_parse(fields[FIELD_POSITION]);
    label->damaged = label->position.branch == 0 && *fields[FIELD_POSITION] != '\0';
    label->time_s = g_ascii_strtoll(fields[FIELD_TIME], NULL, 10);
    label->serial = g_ascii_strtoll(fields[FIELD_SERIAL], NULL, 10);
    label->mark = *fields[FIELD_MARK] != '\0' ? g_strdup(fields[FIELD_MARK]) : NULL;
    label->point = *fields[FIELD_POINT] != '\0' ? g_strdup(fields[FIELD_POINT]) : NULL;
    return true;
}

static bool
read_position(StorageSet *set, uint32_t vmid, const char *volid, CopyLabel *label, GError **error)
{
    g_autoptr(GError) cause = NULL, unavailable = NULL;
    g_autofree char *text = storage_label_read(set, volid, &cause);

    /* Only now ask whether the volume exists, which costs more and may activate its storage. */
    if (text == NULL) {
        if (!replica_find(set, volid, &label->present, error)) {
            return false;
        }
        if (!label->present || g_error_matches(cause, Q_ERROR, Q_ERROR_UNSUPPORTED)) {
            return true;
        }
        text = storage_label_read(set, volid, &unavailable);
    }
    if (text == NULL) {
        return g_error_matches(unavailable, Q_ERROR, Q_ERROR_UNSUPPORTED)
               || q_propagate_error(error, &unavailable);
    }
    label->present = label->supported = true;
    return parse(text, vmid, volid, label, error);
}

bool
copy_label_read(StorageSet *set, uint32_t vmid, const char *volid, CopyLabel *label, GError **error)
{
    if (!read_position(set, vmid, volid, label, error)) {
        return false;
    }
    label->uuid = label->present ? storage_volume_uuid(set, volid, error) : NULL;
    return !label->present || label->uuid != NULL;
}

bool
copy_label_is_of_other_volume(const Replica *record, const char *volid, const CopyLabel *label)
{
    return g_strcmp0(q_json_string(record->uuids, volid, label->uuid), label->uuid) != 0;
}

void
copy_label_expect_uuid(Replica *record, const char *volid, const char *uuid)
{
    json_object_remove_member(record->uuids, volid);
    if (uuid != NULL && *uuid != '\0') {
        json_object_set_string_member(record->uuids, volid, uuid);
    }
}

bool
copy_label_is_listed(const Replica *record, const char *volid)
{
    return json_object_has_member(record->labels, volid);
}

bool
copy_label_is_expected(const Replica *record, const char *volid, const CopyLabel *label)
{
    DataPosition expected = data_position_parse(q_json_string(record->labels, volid, NULL));

    /* A session labels the volumes once, after it has written the record. */
    int order = data_position_order(label->position, expected);
    return order == 0
           || (order > 0 && data_position_order(label->position, record->now.position) <= 0);
}

bool
copy_label_is_obsolete(const Replica *record, int64_t time_s)
{
    return record->now.position.branch == 0 && json_object_get_size(record->labels) == 0
           && time_s <= record->now.time_s;
}

void
copy_label_expect(Replica *record, const char *volid, DataPosition position)
{
    g_autofree char *text = data_position_text(position);

    json_object_set_string_member(record->labels, volid, text);
}

/* A saved dirty bitmap is tied to the file's ctime, which the label changes. */
static bool
write_keeping_bitmaps(StorageSet *set, uint32_t vmid, const char *volid, const char *text,
                      GError **error)
{
    g_autofree char *path = storage_path(set, volid, NULL, NULL, NULL, error);
    g_autofree char *content = path != NULL ? replication_image_mark(path) : NULL;
    g_autofree char *before = content != NULL ? guest_changes_mark(path) : NULL;

    if (path == NULL || !storage_label_write(set, volid, text, error)) {
        return false;
    }
    g_autofree char *after = before != NULL ? guest_changes_mark(path) : NULL;
    g_autofree char *content_after = after != NULL ? replication_image_mark(path) : NULL;
    if (after != NULL && g_strcmp0(content, content_after) == 0) {
        guest_changes_move(vmid, before, after);
    }
    return true;
}

static bool
write_one(Replica *record, StorageSet *set, const char *volid, const char *point)
{
    const ReplicaGeneration *now = &record->now;
    bool is_fixed = now->position.extent == DATA_POINT || now->position.extent == DATA_FINAL;
    const char *mark =
        is_fixed && record->marks != NULL ? q_json_string(record->marks, volid, "") : "";
    bool has_point = *mark == '\0' && point != NULL && storage_is_unwritten(set, volid);
    g_autofree char *position = data_position_text(now->position);
    g_autofree char *text =
        g_strdup_printf("%u,%s,%" G_GINT64_FORMAT ",%" G_GINT64_FORMAT ",%s,%s", record->vmid,
                        position, now->time_s, now->serial, mark, has_point ? point : "");
    g_autoptr(GError) error = NULL;
    g_auto(CopyLabel) label = { 0 };

    if (write_keeping_bitmaps(set, record->vmid, volid, text, &error)) {
        copy_label_expect(record, volid, now->position);
        return true;
    }
    if (!g_error_matches(error, Q_ERROR, Q_ERROR_UNSUPPORTED)
        && copy_label_read(set, record->vmid, volid, &label, NULL) && label.present) {
        q_warn("VM %u: the position of '%s' is stored only on the system disk: %s", record->vmid,
               volid, error->message);
        copy_label_expect(record, volid, label.position);
    }
    return false;
}

bool
copy_labels_write(Replica *record, StorageSet *set, GPtrArray *volids, JsonObject *points)
{
    bool all = volids->len > 0;

    json_object_unref(record->labels);
    record->labels = json_object_new();
    for (guint i = 0; i < volids->len; i++) {
        const char *volid = volids->pdata[i];
        const char *point = points != NULL ? q_json_string(points, volid, NULL) : NULL;
        g_autofree char *uuid =
            record->now.position.branch != 0 ? storage_volume_uuid(set, volid, NULL) : NULL;

        copy_label_expect_uuid(record, volid, uuid);
        all = write_one(record, set, volid, point) && all;
    }
    return all;
}

/* ------------------------------------------------------------------ checking a replica */

/* A rollback destroys the point too, but leaves the zvol equal to an earlier snapshot. */
static bool
was_point_pruned(const Replica *replica, StorageSet *set, const char *volid, const GPtrArray *chain)
{
    if (strcmp(q_json_string(replica->faults, volid, ""), REPLICA_FAULT_FOREIGN) == 0) {
        return false; /* the evidence of an earlier check may have been pruned */
    }
    for (guint i = chain->len; i-- > 0;) {
        const StorageSnapshot *snapshot = chain->pdata[i];

        /* One that was taken during the run, on this node, still has the previous data. */
        if (snapshot->created_s <= MAX(replica->now.time_s, replica->changed_s)) {
            return storage_is_written_since(set, volid, snapshot->name);
        }
    }
    return true;
}

/* A later snapshot of the administrator hides whether the zvol was written before it. */
static bool
has_left_point(const Replica *replica, StorageSet *set, const char *volid, const char *point)
{
    g_autoptr(GPtrArray) chain = storage_snapshots_and_points(set, volid, NULL);

    if (chain == NULL) {
        return false;
    }
    return storage_snapshots_find(chain, point) != NULL
               ? !storage_is_unwritten(set, volid)
               : !was_point_pruned(replica, set, volid, chain);
}

static bool
is_foreign(const Replica *replica, StorageSet *set, const char *volid, const CopyLabel *label)
{
    if (copy_label_is_of_other_volume(replica, volid, label)) {
        return true;
    }
    if (!copy_label_is_listed(replica, volid)) {
        return false;
    }
    return !copy_label_is_expected(replica, volid, label)
           || (label->point != NULL && replica->session == NULL
               && data_position_order(label->position, replica->now.position) == 0
               && has_left_point(replica, set, volid, label->point));
}

static void
follow_newer_labels(Replica *replica, const CopyLabel *labels)
{
    GPtrArray *volids = replica->now.volumes;

    for (guint i = 0; i < volids->len; i++) {
        if (copy_label_is_expected(replica, volids->pdata[i], &labels[i])
            || copy_label_is_obsolete(replica, labels[i].time_s)
            || data_position_order(labels[i].position, replica->now.position) <= 0
            || data_position_order(labels[i].position, labels[0].position) != 0) {
            return;
        }
    }
    for (guint i = 0; i < volids->len; i++) {
        replica_change_position(replica, labels[i].position, labels[i].time_s);
        replica->serial = replica->now.serial = labels[i].serial;
        replica->found = true;
        copy_label_expect(replica, volids->pdata[i], labels[i].position);
        copy_label_expect_uuid(replica, volids->pdata[i], labels[i].uuid);
        replica_set_mark(replica, volids->pdata[i], labels[i].mark);
    }
}

static void
read_optional_label(StorageSet *set, uint32_t vmid, const char *volid, CopyLabel *label)
{
    if (replication_volume_is_lost(set, volid) || !copy_label_read(set, vmid, volid, label, NULL)) {
        copy_label_clear(label);
    }
}

bool
copy_labels_check(Replica *replica, StorageSet *set, GPtrArray *required, GError **error)
{
    GPtrArray *volids = replica->now.volumes;
    g_autoptr(GArray) array = g_array_new(FALSE, TRUE, sizeof(CopyLabel));

    if (replica->state != REPLICA_IDLE) {
        return durability_check_reboot(replica, set, required, error);
    }
    g_array_set_clear_func(array, (GDestroyNotify)copy_label_clear);
    CopyLabel *labels = (CopyLabel *)g_array_set_size(array, volids->len)->data;
    for (guint i = 0; i < volids->len; i++) {
        if (!g_ptr_array_find_with_equal_func(required, volids->pdata[i], g_str_equal, NULL)) {
            read_optional_label(set, replica->vmid, volids->pdata[i], &labels[i]);
        } else if (!copy_label_read(set, replica->vmid, volids->pdata[i], &labels[i], error)) {
            return false;
        }
    }
    if (!durability_check_reboot(replica, set, required, error)) {
        return false;
    }
    follow_newer_labels(replica, labels);
    JsonObject *faults = json_object_new();
    for (guint i = 0; i < volids->len; i++) {
        const char *volid = volids->pdata[i];

        if (!labels[i].present) {
            json_object_set_string_member(faults, volid, REPLICA_FAULT_MISSING);
        } else if (is_foreign(replica, set, volid, &labels[i])) {
            json_object_set_string_member(faults, volid, REPLICA_FAULT_FOREIGN);
        } else if (damaged_has_bad_header(set, volid)) {
            json_object_set_string_member(faults, volid, REPLICA_FAULT_DAMAGED);
        }
    }
    json_object_unref(replica->faults);
    replica->faults = faults;
    return true;
}
