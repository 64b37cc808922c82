#include "guest/core/round_trip.h"
#include <string.h>
#include "base/round_trip.h"

/* The file cannot hold trailing white space of a description, and an empty value means "unset". */
static char *
comparable(const GuestSection *section, const char *key)
{
    const char *value = guest_get(section, key);
    char *copy = g_strdup(value != NULL ? value : "");

    return strcmp(key, "description") == 0 ? g_strchomp(copy) : copy;
}

/* Returns: (transfer none) (nullable): a key of @section that has another value in @other */
static const char *
first_difference(const GuestSection *section, const GuestSection *other)
{
    g_autoptr(GPtrArray) keys = guest_section_keys(section);

    for (guint i = 0; i < keys->len; i++) {
        g_autofree char *mine = comparable(section, keys->pdata[i]);
        g_autofree char *theirs = comparable(other, keys->pdata[i]);

        if (strcmp(mine, theirs) != 0) {
            return keys->pdata[i];
        }
    }
    return NULL;
}

static bool
same_section(const GuestSection *wanted, const GuestSection *read, GError **error)
{
    const char *key = first_difference(wanted, read);

    if (key == NULL) {
        key = first_difference(read, wanted);
    }
    return key == NULL || q_round_trip_refuse(error, key, guest_get(wanted, key));
}

static bool
same_deletions(GHashTable *wanted, GHashTable *read, GError **error)
{
    GHashTableIter iter;
    gpointer key, force, read_force;
    bool same = g_hash_table_size(wanted) == g_hash_table_size(read);

    g_hash_table_iter_init(&iter, wanted);
    while (same && g_hash_table_iter_next(&iter, &key, &force)) {
        same = g_hash_table_lookup_extended(read, key, NULL, &read_force)
               && g_strcmp0(force, read_force) == 0;
    }
    return same || q_round_trip_refuse(error, "delete", NULL);
}

static bool
same_snapshots(const GuestConfig *wanted, const GuestConfig *read, GError **error)
{
    g_autoptr(GPtrArray) names = guest_config_snapshots(wanted);
    g_autoptr(GPtrArray) read_names = guest_config_snapshots(read);

    for (guint i = 0; i < names->len; i++) {
        const char *name = names->pdata[i];
        const GuestSection *section = guest_config_snapshot(read, name);

        if (section == NULL) {
            return q_round_trip_refuse(error, "snapname", name);
        }
        if (!same_section(guest_config_snapshot(wanted, name), section, error)) {
            return false;
        }
    }
    return names->len == read_names->len || q_round_trip_refuse(error, "snapname", NULL);
}

/* The writer drops this section together with the cloud-init drive. */
static bool
same_cloudinit(const GuestConfig *wanted, GuestConfig *read, GError **error)
{
    const GuestSection *section = guest_config_cloudinit(read, false);
    const GuestSection *mine = guest_config_cloudinit((GuestConfig *)wanted, false);

    if (section == NULL) {
        return true;
    }
    return mine != NULL ? same_section(mine, section, error)
                        : q_round_trip_refuse(error, "special:cloudinit", NULL);
}

char *
guest_config_checked_text(const GuestConfig *config, GError **error)
{
    g_autofree char *text = guest_config_text(config);
    g_autoptr(GuestConfig) read = guest_config_parse(text);
    bool same = same_section(guest_config_main(config), guest_config_main(read), error)
                && same_section(guest_config_pending(config), guest_config_pending(read), error)
                && same_deletions(guest_deletions(config), guest_deletions(read), error)
                && same_cloudinit(config, read, error) && same_snapshots(config, read, error);

    return same ? g_steal_pointer(&text) : NULL;
}

bool
guest_value_round_trips(const char *key, const char *value, GError **error)
{
    g_autoptr(GuestConfig) config = guest_config_parse(NULL);

    guest_set(guest_config_main(config), key, value);
    g_autofree char *text = guest_config_checked_text(config, NULL);
    return text != NULL || q_round_trip_refuse(error, NULL, value);
}
