#include "storage/plugins/pool_mark.h"

/* A pool that cannot be listed may have volumes. */
static bool
has_volumes(const StoragePlugin *plugin, const QSection *section)
{
    g_autoptr(GPtrArray) volumes =
        g_ptr_array_new_with_free_func((GDestroyNotify)storage_volume_free);

    return !plugin->list(section, "images", 0, volumes, nullptr) || volumes->len > 0;
}

bool
storage_pool_activate(const StoragePlugin *plugin, const QSection *section, JsonObject *entry,
                      const char *node, MediumVerdict *verdict, GError **error)
{
    g_autofree char *id = plugin->activate_pool(section, error);
    MediumFacts facts = { .id = id, .is_shared = storage_section_is_shared(section) };

    if (id == nullptr || entry == nullptr) {
        return id != nullptr;
    }
    *verdict = storage_media_judge_pool(entry, node, &facts);
    if (*verdict != MEDIUM_EXPECTED) {
        facts.has_volumes = has_volumes(plugin, section);
        *verdict = storage_media_judge_pool(entry, node, &facts);
    }
    if (!medium_verdict_refuses(*verdict)) {
        return true;
    }
    g_autofree char *adopt = medium_adopt_command(*verdict, q_section_id(section), node);
    return q_set_error(error, Q_ERROR_IO,
                       "its pool has the ID %s, so it is another pool with the same name: connect "
                       "the right one. To use this one from now on, run: %s",
                       id, adopt);
}

/* Hosts that were cloned from one image have the same ID, so only a group on a LUN is "signed". */
JsonObject *
storage_pool_row(const StoragePlugin *plugin, const QSection *section, GError **error)
{
    g_autofree char *id = plugin->activate_pool(section, error);
    JsonObject *row = id != nullptr ? q_json_with_string("id", id) : nullptr;

    if (row != nullptr) {
        json_object_set_boolean_member(row, "signed",
                                       q_section_get(section, "base", nullptr) != nullptr);
    }
    return row;
}
