#include "storage/restic/core/manifest.h"
#include "base/property_string.h"
#include "storage/restic/core/blob.h"

#define SMALL_DISK_MAX_BYTES (UINT64_C(4) << 40)

enum { VERSION = 1, DISKS_MAX = 254 };

uint32_t
restic_chunk_bytes(uint64_t size_bytes)
{
    return size_bytes > SMALL_DISK_MAX_BYTES ? RESTIC_LARGE_CHUNK_BYTES : RESTIC_SMALL_CHUNK_BYTES;
}

size_t
restic_chunk_count(uint64_t size_bytes, uint32_t chunk_bytes)
{
    return (size_t)((size_bytes + chunk_bytes - 1) / chunk_bytes);
}

size_t
restic_disk_chunks(const ResticDisk *disk)
{
    return restic_chunk_count(disk->size_bytes, disk->chunk_bytes);
}

size_t
restic_disk_chunk_length(const ResticDisk *disk, size_t index)
{
    return (size_t)MIN(disk->chunk_bytes, disk->size_bytes - (uint64_t)index * disk->chunk_bytes);
}

bool
restic_disk_has_data(const ResticDisk *disk, size_t index)
{
    return (disk->data_map[index / 8] >> index % 8 & 1) != 0;
}

void
restic_disk_mark_data(ResticDisk *disk, size_t index)
{
    disk->data_map[index / 8] |= (uint8_t)(1 << index % 8);
}

static size_t
map_bytes(const ResticDisk *disk)
{
    return (restic_disk_chunks(disk) + 7) / 8;
}

static void
disk_free(gpointer data)
{
    ResticDisk *disk = data;

    g_free(disk->key);
    g_free(disk->data_map);
    g_free(disk);
}

GPtrArray *
restic_manifest_new(void)
{
    return g_ptr_array_new_with_free_func(disk_free);
}

ResticDisk *
restic_manifest_add(GPtrArray *disks, const char *key, uint64_t size_bytes, uint32_t chunk_bytes)
{
    ResticDisk *disk = g_new0(ResticDisk, 1);

    *disk = (ResticDisk){ g_strdup(key), size_bytes, chunk_bytes };
    disk->data_map = g_malloc0(map_bytes(disk));
    g_ptr_array_add(disks, disk);
    return disk;
}

char *
restic_manifest_text(const GPtrArray *disks, const char *startup)
{
    g_autoptr(JsonObject) manifest = q_json_with_int("version", VERSION);
    JsonArray *rows = json_array_new();

    for (guint i = 0; i < disks->len; i++) {
        const ResticDisk *disk = disks->pdata[i];
        JsonObject *row = q_json_with_string("drive", disk->key);
        g_autofree char *map = g_base64_encode(disk->data_map, map_bytes(disk));

        json_object_set_int_member(row, "size", (int64_t)disk->size_bytes);
        json_object_set_int_member(row, "chunk-size", disk->chunk_bytes);
        json_object_set_string_member(row, "data-map", map);
        json_array_add_object_element(rows, row);
    }
    json_object_set_array_member(manifest, "disks", rows);
    q_json_set_optional(manifest, "startup", startup);
    return q_json_object_text(manifest, Q_JSON_PRETTY);
}

static bool
parse_disk(JsonNode *node, GPtrArray *disks)
{
    if (!JSON_NODE_HOLDS_OBJECT(node)) {
        return false;
    }
    JsonObject *row = json_node_get_object(node);
    const char *key = q_json_string(row, "drive", "");
    int64_t size = q_json_int(row, "size", 0), chunk = q_json_int(row, "chunk-size", 0);
    if (!q_matches("[a-z]{1,16}[0-9]{1,3}", key) || size <= 0
        || (uint64_t)size > RESTIC_DISK_MAX_BYTES
        || (chunk != RESTIC_SMALL_CHUNK_BYTES && chunk != RESTIC_LARGE_CHUNK_BYTES)) {
        return false;
    }
    ResticDisk *disk = restic_manifest_add(disks, key, (uint64_t)size, (uint32_t)chunk);
    size_t length = 0;
    g_free(disk->data_map);
    disk->data_map = g_base64_decode(q_json_string(row, "data-map", ""), &length);
    return length == map_bytes(disk);
}

GPtrArray *
restic_manifest_parse(GBytes *text, GError **error)
{
    g_autoptr(JsonObject) manifest = restic_json_parse(text, NULL);
    g_autoptr(GPtrArray) disks = restic_manifest_new();

    if (manifest != NULL && q_json_int(manifest, "version", 0) > VERSION) {
        q_set_error(error, Q_ERROR_UNSUPPORTED, "the backup needs a later release of Quorate");
        return NULL;
    }
    JsonArray *rows = manifest != NULL ? q_json_array(manifest, "disks") : NULL;
    bool ok = rows != NULL && json_array_get_length(rows) <= DISKS_MAX;
    for (guint i = 0; ok && i < json_array_get_length(rows); i++) {
        ok = parse_disk(json_array_get_element(rows, i), disks);
    }
    if (!ok) {
        q_set_error(error, Q_ERROR_INVALID, "the backup's " RESTIC_MANIFEST_NAME " is invalid");
        return NULL;
    }
    return g_steal_pointer(&disks);
}
