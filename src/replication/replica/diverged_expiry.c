#include "replication/replica/diverged_expiry.h"
#include "replication/replica/diverged_priv.h"
#include "sys/clock.h"
#include "sys/log.h"

enum { TIGHT_PERCENT = 15 }; /* with less free space on its storage, a set expires early */

static bool
is_in_the_way(StorageSet *set, JsonObject *record)
{
    JsonArray *volumes = q_json_array(record, "volumes");
    bool tight = false;

    for (guint i = 0; volumes != NULL && !tight && i < json_array_get_length(volumes); i++) {
        StorageStatus room = diverged_free_space(
            set, q_json_string(json_array_get_object_element(volumes, i), "kept", ""));

        tight = room.avail_bytes < room.total_bytes / 100 * TIGHT_PERCENT;
    }
    return tight;
}

static void
end_free(gpointer data)
{
    DivergedEnd *end = data;

    g_free(end->name);
    g_free(end);
}

/* Returns: (nullable): why the set has expired */
static const char *
count_look(StorageSet *set, JsonObject *record, const DivergedExpiry *expiry)
{
    const char *name = q_json_string(record, "name", "");
    int64_t looks = q_json_int(record, "looks", 0) + 1;
    int64_t announced = q_json_int(record, "announced", 0); /* at this count of looks */
    const char *why = looks > KEEP_LOOKS - DAY_LOOKS ? "diverged data is kept for 7 days"
                      : is_in_the_way(set, record)   ? "less than 15 % of its storage is free"
                                                     : NULL;
    g_autoptr(JsonObject) members = q_json_with_int("looks", looks);
    g_autoptr(GError) error = NULL;

    if (why == NULL || !expiry->may_expire(diverged_vmid(name), expiry->data)) {
        announced = 0;
    } else if (announced == 0 && expiry->announce(name, why, expiry->data)) {
        announced = looks;
    }
    int64_t left =
        announced > 0 ? announced + DAY_LOOKS - looks : MAX(KEEP_LOOKS - looks, DAY_LOOKS);
    json_object_set_int_member(members, "announced", announced);
    json_object_set_int_member(members, "expires", q_clock_wall_s() + left * REPLICA_LOOK_S);
    if (!diverged_update(name, members, &error)) {
        q_warn("diverged disks '%s': %s", name, error->message);
    }
    return announced > 0 && looks - announced >= DAY_LOOKS ? why : NULL;
}

GPtrArray *
diverged_look(StorageSet *set, const DivergedExpiry *expiry)
{
    g_autoptr(JsonArray) rows = diverged_list();
    GPtrArray *ends = g_ptr_array_new_with_free_func(end_free);

    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *record = json_array_get_object_element(rows, i);
        const char *why =
            q_json_bool(record, "found", false) ? NULL : count_look(set, record, expiry);

        if (why != NULL) {
            DivergedEnd end = { g_strdup(q_json_string(record, "name", "")), why };
            g_ptr_array_add(ends, g_memdup2(&end, sizeof end));
        }
    }
    return ends;
}
