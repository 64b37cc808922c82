#include <string.h>
#include "guest/core/volumes.h"
#include "guest/migrate/patience.h"
#include "guest/migrate/source_priv.h"
#include "guest/migrate/handover.h"
#include "guest/volume/disks.h"

/*
 * The source hands the dirty bitmaps of the VM's backups over to the target
 * (guest/migrate/handover.h). A failure costs a comparison at the next backup, and changes nothing
 * about the migration.
 */

enum {
    REQUESTS_MS = 15000,
    PIECE_BYTES = 256 * 1024, /* in base64, it fits into the body of a request */
    MORE_MS_PER_PIECE = 500,
};

static void
log_failure(const Source *source, const GError *error)
{
    migrate_stamp(&source->job->call,
                  "cannot hand over a dirty bitmap, so the next backup compares: %s",
                  error->message);
}

/* @parameters: (transfer full) */
static JsonObject *
call_target(const Source *source, const char *step, JsonObject *parameters, GError **error)
{
    g_autoptr(JsonObject) request = parameters;

    json_object_set_string_member(request, "id", source->id);
    json_object_set_string_member(request, "step", step);
    return source->job->send_bitmaps(request, source->job->ask_data, error);
}

void
migrate_bitmaps_plan(Source *source)
{
    const GuestCall *call = &source->job->call;

    if (source->job->send_bitmaps != NULL && tracking_is_wanted(call->vmid)) {
        source->bitmaps = g_ptr_array_new_with_free_func((GDestroyNotify)handover_bitmap_free);
    }
}

/* ------------------------------------------------------------------ a running VM */

static bool
export_all(Source *source, GError **error)
{
    const GuestCall *call = &source->job->call;
    const GuestSection *config = guest_config_main(source->file->config);
    g_autoptr(StorageSet) set = storage_set_read(call->cfs, error);
    g_autoptr(Qmp) qmp = set != NULL && guest_disks_answer(set, config, error)
                             ? qmp_connect(call->vmid, QMP_CONNECT_MS, error)
                             : NULL;
    g_autoptr(GPtrArray) disks = qmp != NULL ? live_backup_disks(qmp, config, error) : NULL;
    bool ok = disks != NULL;

    for (guint i = 0; ok && i < disks->len; i++) {
        ok = handover_export(qmp, call->vmid, disks->pdata[i], source->bitmaps, error);
    }
    return ok;
}

void
migrate_bitmaps_export(Source *source)
{
    g_autoptr(GError) error = NULL;

    if (source->bitmaps != NULL && !export_all(source, &error)) {
        log_failure(source, error);
    }
}

/* ------------------------------------------------------------------ a stopped VM */

/* Returns: (transfer full): the volume of each of @images on the target */
static GPtrArray *
volumes_there(const Source *source, const GPtrArray *images)
{
    g_autoptr(GuestConfig) config = guest_config_parse(source->file->text);
    GPtrArray *volumes = g_ptr_array_new_with_free_func(g_free);

    guest_volumes_renamed(config, source->job->volumes);
    for (guint i = 0; i < images->len; i++) {
        const GuestImage *image = images->pdata[i];
        char *volume = guest_volume_of(guest_config_main(config), image->key);

        g_ptr_array_add(volumes, volume != NULL ? volume : g_strdup(image->volume));
    }
    return volumes;
}

static JsonObject *
request_marks(const Source *source, const GPtrArray *volumes, GError **error)
{
    g_autoptr(MigratePatience) patience = migrate_patience_begin(source->job->target, REQUESTS_MS);
    JsonObject *parameters = json_object_new();

    json_object_set_array_member(parameters, "volumes", q_json_strings(volumes));
    return call_target(source, "marks", parameters, error);
}

/* The target's marks are taken first. An image that has its saved mark afterwards was not written
 * since before its copy began. */
void
migrate_bitmaps_read_saved(Source *source)
{
    const GuestCall *call = &source->job->call;
    g_autoptr(GError) error = NULL;

    if (source->bitmaps == NULL || !handover_has_saved(call->vmid)) {
        return;
    }
    g_autoptr(GPtrArray) images = guest_images(guest_config_main(source->file->config));
    g_autoptr(GPtrArray) there = volumes_there(source, images);
    g_autoptr(JsonObject) marks = request_marks(source, there, &error);
    g_autoptr(StorageSet) set = marks != NULL ? storage_set_read(call->cfs, &error) : NULL;
    if (set == NULL) {
        log_failure(source, error);
        return;
    }
    for (guint i = 0; i < images->len; i++) {
        const GuestImage *image = images->pdata[i];
        const char *mark = q_json_string(marks, there->pdata[i], NULL);
        g_autofree char *path = storage_path(set, image->volume, NULL, NULL, NULL, NULL);

        if (mark != NULL && path != NULL) {
            handover_read_saved(call->vmid, image->key, path, mark, source->bitmaps);
        }
    }
}

/* ------------------------------------------------------------------ both */

static bool
send_image(const Source *source, GBytes *image, GError **error)
{
    size_t size = 0;
    const uint8_t *bytes = g_bytes_get_data(image, &size);

    for (size_t offset = 0; offset < size; offset += PIECE_BYTES) {
        g_autofree char *text = g_base64_encode(bytes + offset, MIN(size - offset, PIECE_BYTES));
        JsonObject *parameters = q_json_with_string("data", text);

        json_object_set_int_member(parameters, "offset", (int64_t)offset);
        g_autoptr(JsonObject) response = call_target(source, "append", parameters, error);
        if (response == NULL) {
            return false;
        }
    }
    return true;
}

static bool
send_bitmap(const Source *source, const HandoverBitmap *bitmap, GError **error)
{
    if (bitmap->image != NULL && !send_image(source, bitmap->image, error)) {
        return false;
    }
    JsonObject *parameters = q_json_with_string("name", bitmap->name);
    q_json_set_optional(parameters, "mark", bitmap->mark);
    json_object_set_int_member(parameters, "changed", bitmap->changed_bytes);
    g_autoptr(JsonObject) response =
        call_target(source, bitmap->mark != NULL ? "store" : "merge", parameters, error);
    return response != NULL;
}

static int
send_limit_ms(const GPtrArray *bitmaps)
{
    size_t pieces = 0;

    for (guint i = 0; i < bitmaps->len; i++) {
        const HandoverBitmap *bitmap = bitmaps->pdata[i];

        pieces += 1 + (bitmap->image != NULL ? g_bytes_get_size(bitmap->image) / PIECE_BYTES : 0);
    }
    return REQUESTS_MS + (int)pieces * MORE_MS_PER_PIECE;
}

void
migrate_bitmaps_send(Source *source, bool is_live)
{
    if (source->bitmaps == NULL || (source->bitmaps->len == 0 && !is_live)) {
        return;
    }
    g_autoptr(MigratePatience) patience =
        migrate_patience_begin(source->job->target, send_limit_ms(source->bitmaps));
    guint sent = 0;

    for (guint i = 0; i < source->bitmaps->len; i++) {
        g_autoptr(GError) error = NULL;

        if (send_bitmap(source, source->bitmaps->pdata[i], &error)) {
            sent++;
            continue;
        }
        log_failure(source, error);
        if (migrate_patience_is_over(patience) || migrate_interrupted()) {
            break;
        }
    }
    if (is_live) { /* else the target's next backup removes the temporary bitmaps */
        g_autoptr(JsonObject) response = call_target(source, "end", json_object_new(), NULL);
    }
    if (sent > 0) {
        migrate_stamp(&source->job->call, "handed over %u dirty bitmap%s for incremental backups",
                      sent, sent == 1 ? "" : "s");
    }
}
