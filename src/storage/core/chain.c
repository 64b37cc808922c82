#include "storage/core/chain.h"
#include <string.h>
#include "base/json_fields.h"
#include "base/json_write.h"

JsonArray *
chain_json(GPtrArray *chain)
{
    JsonArray *rows = json_array_new();

    for (guint i = 0; i < chain->len; i++) {
        const StorageSnapshot *snapshot = chain->pdata[i];
        JsonObject *row = json_object_new();

        json_object_set_string_member(row, "name", snapshot->name);
        json_object_set_string_member(row, "id", snapshot->id);
        q_json_set_optional(row, "twin", snapshot->twin);
        q_json_set_flag(row, "foreign", snapshot->is_foreign);
        q_json_set_flag(row, "received", snapshot->is_received);
        json_array_add_object_element(rows, row);
    }
    return rows;
}

bool
chain_name_is_valid(const char *name)
{
    return name[0] != '\0' && strpbrk(name, "/@,%") == NULL; /* ZFS has lists and ranges */
}

GPtrArray *
chain_parse(JsonArray *rows, GError **error)
{
    g_autoptr(GPtrArray) chain = storage_snapshots_new();

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = q_json_object_at(rows, i);
        const char *name = row != NULL ? q_json_string(row, "name", "") : "";

        if (!chain_name_is_valid(name)) {
            q_set_error(error, Q_ERROR_INVALID,
                        "a snapshot named '%s' cannot be replicated: rename it", name);
            return NULL;
        }
        StorageSnapshot *snapshot = g_new0(StorageSnapshot, 1);
        snapshot->name = g_strdup(name);
        snapshot->id = g_strdup(q_json_string(row, "id", NULL));
        snapshot->twin = g_strdup(q_json_string(row, "twin", NULL));
        snapshot->is_foreign = q_json_bool(row, "foreign", false);
        snapshot->is_received = q_json_bool(row, "received", false);
        g_ptr_array_add(chain, snapshot);
    }
    return g_steal_pointer(&chain);
}

bool
chain_has(GPtrArray *chain, const StorageSnapshot *snapshot)
{
    const StorageSnapshot *namesake = storage_snapshots_find(chain, snapshot->name);

    return namesake != NULL && snapshot->id != NULL && g_strcmp0(namesake->id, snapshot->id) == 0;
}

static bool
is_known_as(const StorageSnapshot *snapshot, const char *id)
{
    return id != NULL && (g_strcmp0(snapshot->id, id) == 0 || g_strcmp0(snapshot->twin, id) == 0);
}

bool
chain_has_twin(GPtrArray *chain, const StorageSnapshot *snapshot)
{
    const StorageSnapshot *namesake = storage_snapshots_find(chain, snapshot->name);

    return namesake != NULL
           && (is_known_as(namesake, snapshot->id) || is_known_as(namesake, snapshot->twin));
}

static int
find_base(GPtrArray *source, GPtrArray *target, bool (*has)(GPtrArray *, const StorageSnapshot *))
{
    int base = -1;

    for (guint i = 0; i < source->len; i++) {
        const StorageSnapshot *snapshot = source->pdata[i];

        if (has(target, snapshot)) {
            base = (int)i;
        } else if (!storage_is_point(snapshot->name) && !snapshot->is_foreign) {
            break;
        }
    }
    return base;
}

int
chain_base(GPtrArray *source, GPtrArray *target)
{
    return find_base(source, target, chain_has);
}

int
chain_twin_base(GPtrArray *source, GPtrArray *target)
{
    return find_base(source, target, chain_has_twin);
}
