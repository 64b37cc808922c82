#include "guest/core/volumes.h"
#include <string.h>
#include "base/sorted.h"
#include "guest/core/pending.h"

char *
guest_volume_of(const GuestSection *section, const char *key)
{
    g_autoptr(QPropertyString) string = guest_get_properties(section, key, NULL);

    return string != NULL ? g_strdup(q_property_get(string, "file", NULL)) : NULL;
}

/* Of a saved memory too, which is no disk and has no options. */
static char *
any_volume_of(const GuestSection *section, const char *key)
{
    return strcmp(key, "vmstate") == 0 ? g_strdup(guest_get(section, key))
                                       : guest_volume_of(section, key);
}

static void
rename_in(GuestSection *section, const char *key, const char *from, const char *to,
          uint64_t size_bytes)
{
    g_autofree char *volume = any_volume_of(section, key);
    g_autoptr(QPropertyString) string = guest_get_properties(section, key, NULL);

    if (g_strcmp0(volume, from) != 0) {
        return;
    }
    if (string == NULL) {
        guest_set(section, key, to);
        return;
    }
    q_property_set(string, "file", to);
    if (size_bytes > 0) {
        g_autofree char *size = q_size_text(size_bytes);
        q_property_set(string, "size", size);
    }
    if (strcmp(from, to) != 0 && guest_key_find(key, NULL)->properties == guest_disk_rows) {
        q_property_set(string, "format", NULL); /* the name says it */
    }
    g_autofree char *text = q_property_string_text(string);
    guest_set(section, key, text);
}

void
guest_volume_moved(GuestConfig *config, const char *key, const char *volume, uint64_t size_bytes)
{
    g_autofree char *before = guest_volume_of(guest_config_main(config), key);
    GuestSection *pending = guest_config_pending(config);
    g_autoptr(GPtrArray) waiting = guest_section_keys(pending);

    if (before == NULL) {
        return;
    }
    rename_in(guest_config_main(config), key, before, volume, size_bytes);
    for (guint i = 0; i < waiting->len; i++) { /* it may wait for another place */
        rename_in(pending, waiting->pdata[i], before, volume, size_bytes);
    }
}

static void
rename_all(GuestSection *section, char **pairs)
{
    g_autoptr(GPtrArray) keys = guest_section_keys(section);

    for (guint i = 0; i < keys->len; i++) {
        g_autofree char *volume = any_volume_of(section, keys->pdata[i]);
        for (char **pair = pairs; volume != NULL && *pair != NULL; pair++) {
            size_t length = strlen(volume);
            if (strncmp(*pair, volume, length) == 0 && (*pair)[length] == '=') {
                rename_in(section, keys->pdata[i], volume, *pair + length + 1, 0);
                break;
            }
        }
    }
}

void
guest_volumes_renamed(GuestConfig *config, const char *names)
{
    g_auto(GStrv) pairs = g_strsplit(names != NULL ? names : "", " ", -1);
    g_autoptr(GPtrArray) snapshots = guest_config_snapshots(config);

    rename_all(guest_config_main(config), pairs);
    rename_all(guest_config_pending(config), pairs);
    for (guint i = 0; i < snapshots->len; i++) {
        rename_all(guest_config_snapshot(config, snapshots->pdata[i]), pairs);
    }
}

char *
guest_storage_there(const char *pairs, const char *storage)
{
    if (pairs == NULL || strcmp(pairs, "1") == 0) {
        return g_strdup(storage);
    }
    g_auto(GStrv) list = g_strsplit_set(pairs, ",; ", -1);
    const char *all = NULL;
    for (char **item = list; *item != NULL; item++) {
        const char *colon = strchr(*item, ':');
        if (colon == NULL && **item != '\0') {
            all = *item;
        } else if (colon != NULL && strncmp(*item, storage, strlen(storage)) == 0
                   && *item + strlen(storage) == colon) {
            return g_strdup(colon + 1);
        }
    }
    return g_strdup(all != NULL ? all : storage);
}

static void
forget_in(GuestConfig *config, GuestSection *section, const char *volume)
{
    g_autoptr(GPtrArray) borrowed = guest_section_keys(section);

    g_ptr_array_add(borrowed, NULL);
    g_auto(GStrv) keys = g_strdupv((char **)borrowed->pdata);
    for (char **key = keys; *key != NULL; key++) {
        g_autofree char *named = any_volume_of(section, *key);

        if (g_strcmp0(named, volume) != 0) {
            continue;
        }
        if (section == guest_config_main(config)) {
            guest_change_take(config, *key); /* out of the boot order, too */
        } else {
            guest_set(section, *key, NULL);
        }
    }
}

void
guest_volume_forget(GuestConfig *config, const char *volume)
{
    g_autoptr(GPtrArray) snapshots = guest_config_snapshots(config);

    forget_in(config, guest_config_main(config), volume);
    forget_in(config, guest_config_pending(config), volume);
    for (guint i = 0; i < snapshots->len; i++) {
        forget_in(config, guest_config_snapshot(config, snapshots->pdata[i]), volume);
    }
}

bool
guest_volume_in_snapshots(const GuestConfig *config, const char *volume)
{
    g_autoptr(GPtrArray) names = guest_config_snapshots(config);

    for (guint i = 0; i < names->len; i++) {
        const GuestSection *section = guest_config_snapshot(config, names->pdata[i]);
        g_autoptr(GPtrArray) keys = guest_section_keys(section);

        for (guint k = 0; k < keys->len; k++) {
            g_autofree char *found = guest_volume_of(section, keys->pdata[k]);
            if (g_strcmp0(found, volume) == 0) {
                return true;
            }
        }
    }
    return false;
}

/* The key of @section that uses @volume; borrowed. */
static const char *
find_use(const GuestSection *section, const char *volume)
{
    g_autoptr(GPtrArray) keys = guest_section_keys(section);

    for (guint i = 0; i < keys->len; i++) {
        const GuestKey *key = guest_key_find(keys->pdata[i], NULL);
        g_autofree char *named = any_volume_of(section, keys->pdata[i]);

        if (g_strcmp0(named, volume) == 0
            && (key == NULL || key->properties != guest_unused_rows)) {
            return keys->pdata[i];
        }
    }
    return NULL;
}

char *
guest_volume_use(const GuestConfig *config, const char *volume)
{
    const char *key = find_use(guest_config_main(config), volume);
    const char *waiting = find_use(guest_config_pending(config), volume);
    g_autoptr(GPtrArray) names = guest_config_snapshots(config);

    if (key != NULL) {
        return g_strdup(key);
    }
    if (waiting != NULL) {
        return g_strdup_printf("%s (pending)", waiting);
    }
    for (guint i = 0; i < names->len; i++) {
        if (find_use(guest_config_snapshot(config, names->pdata[i]), volume) != NULL) {
            return g_strdup_printf("snapshot %s", (char *)names->pdata[i]);
        }
    }
    return NULL;
}

#define BEFORE_OWN_NAME "(?:.*/|[^/:]+:)?"

bool
guest_volume_is_cloudinit(const char *volume)
{
    return q_matches(BEFORE_OWN_NAME "vm-\\d+-cloudinit(?:\\.(?:raw|qcow2|vmdk))?", volume);
}

bool
guest_volume_is_internal(const char *volume)
{
    return guest_volume_is_cloudinit(volume)
           || q_matches(BEFORE_OWN_NAME "vm-\\d+-(?:state|diverged)-[^/]+", volume);
}

bool
guest_volume_is_exclusive(const GuestSection *section, const char *key, uint32_t vmid)
{
    g_autoptr(QPropertyString) options = guest_get_properties(section, key, NULL);

    if (options == NULL || !guest_volume_is_owned(q_property_get(options, "file", ""), vmid)) {
        return false;
    }
    return !guest_key_is_disk(guest_key_find(key, NULL))
           || (!q_property_bool(options, "shared", false)
               && !q_property_bool(options, "ro", false));
}

static void
collect_owned(const GuestSection *section, uint32_t vmid, GHashTable *found)
{
    g_autoptr(GPtrArray) keys = guest_section_keys(section);

    for (guint i = 0; i < keys->len; i++) {
        const GuestKey *key = guest_key_find(keys->pdata[i], NULL);
        g_autoptr(QPropertyString) string = NULL;
        const char *file = NULL;

        if (key != NULL && key->properties != NULL
            && (guest_key_is_disk(key) || key->properties == guest_unused_rows
                || key->properties == guest_efidisk_rows || key->properties == guest_tpm_rows)) {
            string = guest_get_properties(section, keys->pdata[i], NULL);
            file = string != NULL ? q_property_get(string, "file", NULL) : NULL;
        } else if (key != NULL && strcmp(key->name, "vmstate") == 0) {
            file = guest_get(section, "vmstate");
        }
        if (file != NULL && guest_volume_is_owned(file, vmid)) {
            g_hash_table_add(found, g_strdup(file));
        }
    }
}

GPtrArray *
guest_disks_owned(const GuestConfig *config, uint32_t vmid)
{
    g_autoptr(GHashTable) found = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    g_autoptr(GPtrArray) snapshots = guest_config_snapshots(config);
    GPtrArray *list = g_ptr_array_new_with_free_func(g_free);

    collect_owned(guest_config_main(config), vmid, found);
    collect_owned(guest_config_pending(config), vmid, found);
    for (guint i = 0; i < snapshots->len; i++) {
        collect_owned(guest_config_snapshot(config, snapshots->pdata[i]), vmid, found);
    }
    g_autoptr(GPtrArray) names = q_sorted_keys(found);
    for (guint i = 0; i < names->len; i++) {
        g_ptr_array_add(list, g_strdup(names->pdata[i]));
    }
    return list;
}
