#include "monitor/doctor_links.h"
#include <errno.h>
#include "storage/files/open.h"
#include "storage/files/outside_links.h"
#include "storage/node/deadline.h"
#include "storage/plugins/plugin.h"
#include "storage/probe.h"

enum { SEARCH_MS = 2000, NAMED_MAX = 20 };

/* The thread that searches may outlive the doctor, so it has a configuration of its own. */
typedef struct {
    StorageConfig *config;
    char *id;
    GPtrArray *followed, *refused;
} Search;

static void
search_free(gpointer data)
{
    Search *search = data;

    storage_config_free(search->config);
    g_free(search->id);
    g_ptr_array_unref(search->followed);
    g_ptr_array_unref(search->refused);
    g_free(search);
}

static void
search_storage(gpointer data)
{
    Search *search = data;
    const QSection *section = storage_config_find(search->config, search->id, NULL);
    g_autoptr(GPtrArray) links = storage_outside_links(section);
    g_autofree char *root = storage_untrusted_root(section);

    for (guint i = 0; i < links->len; i++) {
        g_auto(StoragePin) pin = { 0 };
        int failed = storage_pin(root, links->pdata[i], &pin);

        g_ptr_array_add(failed == EXDEV || failed == ELOOP ? search->refused : search->followed,
                        g_strdup(links->pdata[i]));
    }
}

static void
report(Doctor *doctor, const QSection *section, const GPtrArray *links, bool are_followed)
{
    const char *id = q_section_id(section), *node = cfs_client_node(doctor->cluster->cfs);
    g_autoptr(GString) list = g_string_new(NULL);

    if (links->len == 0) {
        return;
    }
    for (guint i = 0; i < MIN(links->len, NAMED_MAX); i++) {
        g_autofree char *shown = g_strescape(links->pdata[i], NULL);

        g_string_append_printf(list, "%s%s", i > 0 ? ", " : "", shown);
    }
    if (links->len > NAMED_MAX) {
        g_string_append_printf(list, " and %u more", links->len - NAMED_MAX);
    }
    const char *remedy = are_followed ? "Unless root has made them, remove them."
                                      : "Remove them, or approve each one: pvesm approve PATH";
    JsonObject *row = finding_add(doctor, WARNING, "storage-links", remedy,
                                  "Storage '%s' on node '%s' %s links that lead outside it: %s", id,
                                  node, are_followed ? "follows" : "refuses", list->str);
    json_object_set_string_member(row, "node", node);
}

static void
check_trusted_share(Doctor *doctor, const QSection *section)
{
    if (storage_trust_option(section) != STORAGE_TRUST_ON || !storage_is_on_share(section)) {
        return;
    }
    g_autofree char *command = g_strdup_printf("pvesm set %s --trusted 0", q_section_id(section));
    g_autofree char *remedy = g_strdup_printf("Unless only root can write to it, run: %s", command);
    JsonObject *row =
        finding_add(doctor, WARNING, "storage-trusted", remedy,
                    "Storage '%s' is a share that is marked as trusted: anyone who can "
                    "write to it can become root on the nodes",
                    q_section_id(section));

    json_object_set_string_member(row, "command", command);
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

        check_trusted_share(doctor, storage_set_section(set, ids->pdata[i], NULL));
        if (path == NULL || !storage_is_readable(storage)) {
            continue;
        }
        g_autofree char *text = storage_section_text(storage_section(storage));
        Search *search = g_new0(Search, 1);
        search->config = storage_config_parse(text);
        search->id = g_strdup(storage_id(storage));
        search->followed = g_ptr_array_new_with_free_func(g_free);
        search->refused = g_ptr_array_new_with_free_func(g_free);
        if (!storage_within(SEARCH_MS, search_storage, search, search_free)) {
            continue;
        }
        report(doctor, storage_section(storage), search->followed, true);
        report(doctor, storage_section(storage), search->refused, false);
        search_free(search);
    }
}
