#include <string.h>
#include "base/round_trip.h"
#include "base/sorted.h"
#include "cluster/corosync_conf_priv.h"

/* The round-trip guard of corosync.conf (base/round_trip.h). */

/* Returns: (transfer full): an unambiguous form of @block that does not depend on the order of its
 * items, because printing sorts them */
static char *
canonical(const ConfBlock *block)
{
    g_autoptr(GPtrArray) parts = g_ptr_array_new_with_free_func(g_free);

    for (guint i = 0; i < block->items->len; i++) {
        const ConfItem *item = block->items->pdata[i];
        g_autofree char *value =
            item->value != NULL ? g_strdup(item->value) : canonical(item->block);

        g_ptr_array_add(parts,
                        g_strdup_printf("%zu:%s%c%zu:%s", strlen(item->name), item->name,
                                        item->value != NULL ? '=' : '{', strlen(value), value));
    }
    g_ptr_array_sort(parts, q_strcmp_ptr);
    g_ptr_array_add(parts, NULL);
    return g_strjoinv("", (char **)parts->pdata);
}

char *
corosync_conf_checked_text(const CorosyncConf *conf, GError **error)
{
    g_autofree char *text = corosync_conf_text(conf);
    g_autoptr(CorosyncConf) read = corosync_conf_parse(text, NULL);
    g_autofree char *wanted = canonical(conf->root);
    g_autofree char *stored = read != NULL ? canonical(read->root) : NULL;

    if (g_strcmp0(wanted, stored) != 0) {
        q_round_trip_refuse(error, "corosync.conf", wanted);
        return NULL;
    }
    return g_steal_pointer(&text);
}
