#include "storage/config/set.h"
#include <string.h>
#include "cfs/client/queries.h"
#include "storage/config/remembered.h"
#include "storage/config/set_priv.h"
#include "storage/config/state.h"
#include "storage/core/media.h"

StorageSet *
storage_set_read(CfsClient *cfs, GError **error)
{
    g_autoptr(GError) missing = NULL;
    g_autofree char *text = cfs_read(cfs, "storage.cfg", NULL, NULL, &missing);

    if (text == NULL && !g_error_matches(missing, Q_ERROR, Q_ERROR_NOT_FOUND)) {
        g_propagate_error(error, g_steal_pointer(&missing));
        return NULL;
    }
    /* An unprivileged process cannot read this file. It relies on the monitor's states. */
    g_autoptr(GError) unreadable = NULL;
    g_autofree char *media = cfs_read_or_empty(cfs, STORAGE_MEDIA_FILE, NULL, &unreadable);
    if (media == NULL && unreadable->code != Q_ERROR_DENIED) {
        g_propagate_error(error, g_steal_pointer(&unreadable));
        return NULL;
    }
    storage_remember_config(text);
    StorageSet *set = storage_set_parse(text, cfs_client_node(cfs));
    set->is_of_cluster = true;
    set->states = storage_states_read(cfs, set->node);
    set->media = g_steal_pointer(&media);
    return set;
}

void
storage_set_expect(StorageSet *set, const char *text)
{
    g_free(set->media);
    set->media = g_strdup(text);
}

const char *
storage_set_node(const StorageSet *set)
{
    return set->node;
}

const char *
storage_set_media(const StorageSet *set)
{
    return set->media;
}

StorageSet *
storage_set_parse(const char *text, const char *node)
{
    StorageSet *set = g_new0(StorageSet, 1);

    set->config = storage_config_parse(text);
    set->node = g_strdup(node);
    set->open = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    return set;
}

void
storage_set_free(StorageSet *set)
{
    if (set != NULL) {
        g_hash_table_unref(set->open);
        storage_config_free(set->config);
        g_clear_pointer(&set->states, json_object_unref);
        g_free(set->media);
        g_free(set->node);
        g_free(set);
    }
}

bool
storage_set_is_of_cluster(const StorageSet *set)
{
    return set->is_of_cluster;
}

const StorageConfig *
storage_set_config(const StorageSet *set)
{
    return set->config;
}

GPtrArray *
storage_set_ids(StorageSet *set)
{
    return storage_config_ids(set->config);
}

const QSection *
storage_set_section(StorageSet *set, const char *id, GError **error)
{
    return storage_config_find(set->config, id, error);
}

bool
storage_volume_is_local(StorageSet *set, const char *volid)
{
    g_autofree char *id = g_strndup(volid, strcspn(volid, ":"));
    const QSection *section = storage_set_section(set, id, NULL);

    return section != NULL && !storage_section_is_shared(section);
}

bool
storage_available_on(StorageSet *set, const char *id, const char *node, GError **error)
{
    const QSection *section = storage_config_find(set->config, id, error);

    return section != NULL && !storage_section_is_disabled(section)
           && storage_section_is_on(section, node);
}
