#include "cluster/corosync_conf.h"

/* Comparisons of files that are not parsed yet, and may be invalid. */

/* Returns: (transfer full) (nullable): a text that is equal for files of the same membership */
static char *
membership_of(const char *text)
{
    g_autoptr(CorosyncConf) conf = text != NULL ? corosync_conf_parse(text, NULL) : NULL;

    if (conf == NULL) {
        return NULL;
    }
    g_autoptr(GArray) nodes = corosync_conf_nodes(conf);
    GString *members = g_string_new(corosync_conf_cluster_name(conf));
    for (guint i = 0; i < nodes->len; i++) {
        const CorosyncNode *node = &g_array_index(nodes, CorosyncNode, i);

        g_string_append_printf(members, "\n%s %u %u", node->name, node->id, node->votes);
        for (int link = 0; link < COROSYNC_LINKS; link++) {
            g_string_append_printf(members, " %s",
                                   node->addr[link] != NULL ? node->addr[link] : "");
        }
    }
    return g_string_free(members, FALSE);
}

bool
corosync_text_same_members(const char *a, const char *b)
{
    g_autofree char *of_a = membership_of(a), *of_b = membership_of(b);

    return of_a != NULL && g_strcmp0(of_a, of_b) == 0;
}

int64_t
corosync_text_version(const char *text)
{
    g_autoptr(CorosyncConf) conf = corosync_conf_parse(text, NULL);

    return conf != NULL ? corosync_conf_version(conf) : 0;
}
