#include "storage/node/scan.h"
#include <string.h>
#include "storage/node/command.h"
#include "storage/node/iscsi_client.h"
#include "storage/node/reach.h"

#define ISCSI_PORT 3260
#define REACH_MS 2000

/* Lines of a command that lists one thing a line. */
static GPtrArray *
lines_of(char *text)
{
    GPtrArray *lines = g_ptr_array_new_with_free_func(g_free);
    g_auto(GStrv) parts = g_strsplit(text, "\n", -1);

    for (int i = 0; parts[i] != NULL; i++) {
        if (*g_strstrip(parts[i]) != '\0') {
            g_ptr_array_add(lines, g_strdup(parts[i]));
        }
    }
    return lines;
}

/* "Target:iqn.2024-01.org.example:disks Portal:10.0.0.9:3260,1" */
GPtrArray *
storage_iscsi_targets(const char *portal, GError **error)
{
    g_auto(IscsiLogin) login = { .initiator = iscsi_node_initiator() };
    g_autofree char *text = storage_reach(portal, ISCSI_PORT, REACH_MS, error)
                                ? iscsi_list_portal(&login, portal, false, error)
                                : NULL;

    if (text == NULL) {
        return NULL;
    }
    g_autoptr(GPtrArray) lines = lines_of(text);
    GPtrArray *found = g_ptr_array_new_with_free_func(g_free);
    for (guint i = 0; i < lines->len; i++) {
        const char *line = lines->pdata[i], *at = strstr(line, " Portal:");

        if (g_str_has_prefix(line, "Target:") && at != NULL) {
            const char *target = line + strlen("Target:"), *address = at + strlen(" Portal:");

            g_ptr_array_add(found, g_strndup(target, at - target));
            g_ptr_array_add(found, g_strndup(address, strcspn(address, ",")));
        }
    }
    return found;
}

GPtrArray *
storage_volume_groups(GError **error)
{
    g_autofree char *text = NULL;

    return storage_command(&text, error, "vgs", "--noheadings", "-o", "vg_name", NULL)
               ? lines_of(text)
               : NULL;
}

GPtrArray *
storage_thin_pools(const char *group, GError **error)
{
    g_autofree char *text = NULL;

    return storage_command(&text, error, "lvs", "--noheadings", "-S", "segtype=thin-pool", "-o",
                           "lv_name", group, NULL)
               ? lines_of(text)
               : NULL;
}

GPtrArray *
storage_zfs_pools(GError **error)
{
    g_autofree char *text = NULL;

    return storage_command(&text, error, "zfs", "list", "-H", "-t", "filesystem", "-o", "name",
                           NULL)
               ? lines_of(text)
               : NULL;
}
