#include "ha/core/model/lrm_waits.h"
#include "base/sorted.h"
#include "ha/core/model/json_out.h"

static const char *const kind_names[] = {
    [HA_LRM_WAIT_KILL] = "kill",       [HA_LRM_WAIT_RETRY] = "retry",
    [HA_LRM_WAIT_VERDICT] = "verdict", [HA_LRM_WAIT_OBSTACLE] = "obstacle",
    [HA_LRM_WAIT_TURN] = "turn",       [HA_LRM_WAIT_TASK] = "task",
};

static void
wait_free(gpointer data)
{
    HaLrmWait *wait = data;

    g_free(wait->why);
    g_free(wait);
}

void
ha_lrm_waits_add(GHashTable **table, const char *sid, const HaLrmWait *wait)
{
    HaLrmWait *copy = g_memdup2(wait, sizeof *wait);

    copy->why = g_strdup(wait->why);
    if (*table == NULL) {
        *table = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, wait_free);
    }
    g_hash_table_replace(*table, g_strdup(sid), copy);
}

const HaLrmWait *
ha_lrm_waits_find(GHashTable *table, const char *sid, HaLrmWaitKind kind)
{
    const HaLrmWait *wait = table != NULL ? g_hash_table_lookup(table, sid) : NULL;

    return wait != NULL && wait->kind == kind ? wait : NULL;
}

bool
ha_lrm_waits_equal(GHashTable *a, GHashTable *b)
{
    GHashTableIter iter;
    gpointer sid, value;

    if (a == NULL || b == NULL || g_hash_table_size(a) != g_hash_table_size(b)) {
        return a == b;
    }
    g_hash_table_iter_init(&iter, a); /* all of them: in any order */
    while (g_hash_table_iter_next(&iter, &sid, &value)) {
        const HaLrmWait *ours = value;
        const HaLrmWait *theirs = ha_lrm_waits_find(b, sid, ours->kind);

        if (theirs == NULL || theirs->overdue != ours->overdue
            || theirs->until_s != ours->until_s) {
            return false;
        }
    }
    return true;
}

GHashTable *
ha_lrm_waits_parse(JsonObject *object)
{
    g_autoptr(GList) sids = object != NULL ? json_object_get_members(object) : NULL;
    GHashTable *table = NULL;

    for (const GList *sid = sids; sid != NULL; sid = sid->next) {
        JsonObject *row = q_json_object(object, sid->data);

        for (size_t kind = 0; row != NULL && kind < G_N_ELEMENTS(kind_names); kind++) {
            if (g_str_equal(q_json_string(row, "kind", ""), kind_names[kind])) {
                ha_lrm_waits_add(&table, sid->data,
                                 &(HaLrmWait){ .kind = (HaLrmWaitKind)kind,
                                               .why = (char *)q_json_string(row, "why", NULL),
                                               .overdue = q_json_bool(row, "overdue", false),
                                               .until_s = q_json_int(row, "until", 0) });
            }
        }
    }
    return table;
}

void
ha_lrm_waits_put(GString *out, GHashTable *table)
{
    if (table == NULL) {
        return;
    }
    g_autoptr(GPtrArray) sids = q_sorted_keys(table);
    ha_put_name(out, "waits");
    g_string_append_c(out, '{');
    for (guint i = 0; i < sids->len; i++) {
        const HaLrmWait *wait = g_hash_table_lookup(table, sids->pdata[i]);

        ha_put_name(out, sids->pdata[i]);
        g_string_append_c(out, '{');
        ha_put_string(out, "kind", kind_names[wait->kind]);
        ha_put_int(out, "overdue", wait->overdue, 0);
        ha_put_int(out, "until", wait->until_s, 0);
        ha_put_string(out, "why", wait->why);
        g_string_append_c(out, '}');
    }
    g_string_append_c(out, '}');
}
