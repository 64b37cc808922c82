#include <errno.h>
#include "monitor/checks/table.h"
#include "storage/files/open.h"
#include "storage/files/outside_links.h"
#include "storage/node/deadline.h"
#include "storage/plugins/plugin.h"
#include "storage/probe.h"

enum { SEARCH_MS = 2000, NAMED_MAX = 20 };

/* The thread that searches may outlive the survey, so it has a configuration of its own. */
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
report(Survey *survey, const QSection *section, const GPtrArray *links, bool are_followed)
{
    g_autoptr(GString) list = g_string_new(NULL);

    if (links->len == 0) {
        return;
    }
    for (guint i = 0; i < MIN(links->len, NAMED_MAX); i++) {
        g_autofree char *shown = g_strescape(links->pdata[i], NULL);

        g_string_append_printf(list, "%s%s", i > 0 ? ", " : "", shown);
    }
    FOUND(survey, are_followed ? FINDING_LINKS_FOLLOWED : FINDING_LINKS_REFUSED,
          .storage = q_section_id(section), .node = survey->node, .name = list->str,
          .number = links->len - MIN(links->len, NAMED_MAX));
}

void
check_storage_links(Survey *survey)
{
    g_autoptr(StorageSet) set = storage_set_read(survey->cfs, NULL);
    g_autoptr(GPtrArray) ids = set != NULL ? storage_set_ids(set) : g_ptr_array_new();

    for (guint i = 0; i < ids->len; i++) {
        const Storage *storage = storage_get(set, ids->pdata[i], NULL);
        g_autofree char *path =
            storage != NULL ? storage_section_path(storage_section(storage)) : NULL;

        const QSection *section = storage_set_section(set, ids->pdata[i], NULL);
        if (storage_trust_option(section) == STORAGE_TRUST_ON && storage_is_on_share(section)) {
            FOUND(survey, FINDING_STORAGE_TRUSTED, .storage = ids->pdata[i]);
        }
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
        report(survey, storage_section(storage), search->followed, true);
        report(survey, storage_section(storage), search->refused, false);
        search_free(search);
    }
}
