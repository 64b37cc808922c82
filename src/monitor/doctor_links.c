#include "monitor/doctor_links.h"
#include "storage/core/trust.h"
#include "storage/deadline.h"
#include "storage/outside_links.h"
#include "storage/plugin.h"
#include "storage/probe.h"

enum { SEARCH_MS = 2000, NAMED_MAX = 20 };

/* The thread that searches may outlive the doctor, so it has a configuration of its own. */
typedef struct {
    StorageConfig *config;
    char *id;
    GPtrArray *links;
} Search;

static void
search_free(gpointer data)
{
    Search *search = data;

    storage_config_free(search->config);
    g_free(search->id);
    g_clear_pointer(&search->links, g_ptr_array_unref);
    g_free(search);
}

static void
search_storage(gpointer data)
{
    Search *search = data;

    search->links = storage_outside_links(storage_config_find(search->config, search->id, NULL));
}

static void
report(Doctor *doctor, const QSection *section, const GPtrArray *links)
{
    const char *id = q_section_id(section), *node = cfs_client_node(doctor->cluster->cfs);
    bool is_trusted = storage_is_trusted(section);
    g_autoptr(GString) list = g_string_new(NULL);

    for (guint i = 0; i < MIN(links->len, NAMED_MAX); i++) {
        g_autofree char *shown = g_strescape(links->pdata[i], NULL);

        g_string_append_printf(list, "%s%s", i > 0 ? ", " : "", shown);
    }
    if (links->len > NAMED_MAX) {
        g_string_append_printf(list, " and %u more", links->len - NAMED_MAX);
    }
    g_autofree char *remedy = g_strdup_printf(
        is_trusted ? "Unless root has made them, remove them. To stop following such links: pvesm "
                     "set %s --trusted 0"
                   : "Remove them. If only root can write to the storage, you can have them "
                     "followed: pvesm set %s --trusted 1",
        id);
    JsonObject *row = finding_add(doctor, WARNING, "storage-links", remedy,
                                  "Storage '%s' on node '%s' %s links that lead outside it: %s", id,
                                  node, is_trusted ? "follows" : "refuses", list->str);
    json_object_set_string_member(row, "node", node);
}

void
doctor_check_storage_links(Doctor *doctor)
{
    g_autoptr(StorageSet) set = storage_set_read(doctor->cluster->cfs, NULL);
    g_autoptr(GPtrArray) ids = set != NULL ? storage_set_ids(set) : g_ptr_array_new();

    for (guint i = 0; i < ids->len; i++) {
        const Storage *storage = storage_get(set, ids->pdata[i], NULL);
        g_autofree char *path =
            storage != NULL ? storage_section_path(storage_section(storage)) : NULL;

        if (path == NULL || !storage_is_readable(storage)) {
            continue;
        }
        g_autofree char *text = storage_section_text(storage_section(storage));
        Search *search = g_new0(Search, 1);
        search->config = storage_config_parse(text);
        search->id = g_strdup(storage_id(storage));
        if (!storage_within(SEARCH_MS, search_storage, search, search_free)) {
            continue;
        }
        if (search->links->len > 0) {
            report(doctor, storage_section(storage), search->links);
        }
        search_free(search);
    }
}
