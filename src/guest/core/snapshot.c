#include "guest/core/snapshot.h"
#include <string.h>

/* ------------------------------------------------------------------ taking */

/* What belongs to the guest, not to a state of it. */
static bool
stays_out(const char *key)
{
    const GuestKey *row = guest_key_find(key, NULL);

    return (row != NULL && row->properties == guest_unused_rows)
           || q_is_word_of("description lock vmstate runningmachine runningcpu "
                           "running-nets-host-mtu running-padded snapstate",
                           key);
}

static void
copy_keys(const GuestSection *from, GuestSection *to)
{
    g_autoptr(GPtrArray) keys = guest_section_keys(from);

    for (guint i = 0; i < keys->len; i++) {
        if (!stays_out(keys->pdata[i])) {
            guest_set(to, keys->pdata[i], guest_get(from, keys->pdata[i]));
        }
    }
}

GuestSection *
guest_snapshot_begin(GuestConfig *config, const char *name, const char *description, int64_t now_s,
                     GError **error)
{
    g_autofree char *time = g_strdup_printf("%" G_GINT64_FORMAT, now_s);

    if (!q_matches("[A-Za-z][A-Za-z0-9_-]{1,39}", name) || g_ascii_strcasecmp(name, "pending") == 0
        || strcmp(name, "current") == 0) {
        q_set_error(error, Q_ERROR_INVALID,
                    "'%s' is not a valid snapshot name: a letter, then letters, digits, '-' or "
                    "'_', 2 to 40 characters, and neither 'current' nor 'pending'",
                    name);
        return NULL;
    }
    if (guest_config_snapshot(config, name) != NULL) {
        q_set_error(error, Q_ERROR_EXISTS, "snapshot name '%s' already used", name);
        return NULL;
    }
    GuestSection *section = guest_config_add_snapshot(config, name);
    copy_keys(guest_config_main(config), section);
    guest_set(section, "description", description);
    guest_set(section, "snaptime", time);
    guest_set(section, "snapstate", "prepare");
    guest_set(guest_config_main(config), "lock", "snapshot");
    return section;
}

void
guest_snapshot_done(GuestConfig *config, const char *name)
{
    GuestSection *section = guest_config_snapshot(config, name);

    if (section != NULL) {
        guest_set(section, "snapstate", NULL);
        guest_set(guest_config_main(config), "parent", name);
    }
    guest_set(guest_config_main(config), "lock", NULL);
}

bool
guest_snapshot_is_newer(const GuestSection *section, int64_t created_s)
{
    /* File systems take their time from a coarse clock, which may be a tick behind. */
    return created_s > 0 && guest_get_int(section, "snaptime", 0) > created_s + 1;
}

/* ------------------------------------------------------------------ deleting */

bool
guest_snapshot_begin_delete(GuestConfig *config, const char *name, GError **error)
{
    GuestSection *section = guest_config_snapshot(config, name);

    if (section == NULL) {
        return q_set_error(error, Q_ERROR_NOT_FOUND, "snapshot '%s' does not exist", name);
    }
    guest_set(section, "snapstate", "delete");
    guest_set(guest_config_main(config), "lock", "snapshot-delete");
    return true;
}

static void
relink(GuestSection *section, const char *from, const char *to)
{
    if (g_strcmp0(guest_get(section, "parent"), from) == 0) {
        guest_set(section, "parent", to);
    }
}

void
guest_snapshot_forget(GuestConfig *config, const char *name, const GuestChange *change)
{
    GuestSection *section = guest_config_snapshot(config, name);
    g_autoptr(GPtrArray) names = guest_config_snapshots(config);

    guest_set(guest_config_main(config), "lock", NULL);
    if (section == NULL) {
        return;
    }
    g_autofree char *parent = g_strdup(guest_get(section, "parent"));
    g_autofree char *state = g_strdup(guest_get(section, "vmstate"));
    g_autoptr(GPtrArray) volumes = guest_section_volumes(section, change->vmid);
    g_autofree char *gone = g_strdup(name);

    for (guint i = 0; i < names->len; i++) {
        relink(guest_config_snapshot(config, names->pdata[i]), gone, parent);
    }
    relink(guest_config_main(config), gone, parent);
    guest_config_remove_snapshot(config, gone);
    if (state != NULL) {
        g_ptr_array_add(change->freed, g_strdup(state));
    }
    for (guint i = 0; i < volumes->len; i++) {
        guest_keep_volume(config, volumes->pdata[i], change->vmid);
    }
}

/* ------------------------------------------------------------------ going back */

void
guest_snapshot_restore(GuestConfig *config, const char *name, const char *generation,
                       const GuestChange *change)
{
    GuestSection *main = guest_config_main(config);
    GuestSection *section = guest_config_snapshot(config, name);
    g_autoptr(GPtrArray) volumes = guest_section_volumes(main, change->vmid);
    g_autoptr(GPtrArray) keys = guest_section_keys(main);
    bool protected = guest_get_bool(main, "protection", false);
    g_autofree char *confine = g_strdup(guest_get(main, "confine"));

    for (guint i = 0; i < keys->len; i++) {
        if (!stays_out(keys->pdata[i])) {
            guest_set(main, keys->pdata[i], NULL);
        }
    }
    copy_keys(section, main);
    if (protected) {
        guest_set(main, "protection", "1");
    }
    guest_set(main, "confine", confine); /* a rollback needs fewer rights than this option */
    guest_set(main, "snaptime", NULL);
    guest_set(main, "parent", name);
    const char *present = guest_get(main, "vmgenid");
    if (generation != NULL && present != NULL && strcmp(present, "0") != 0) {
        guest_set(main, "vmgenid", generation);
    }
    guest_pending_forget(config, change);
    for (guint i = 0; i < volumes->len; i++) {
        guest_keep_volume(config, volumes->pdata[i], change->vmid);
    }
}

/* ------------------------------------------------------------------ suspended to disk */

void
guest_forget_state(GuestSection *main, GPtrArray *freed)
{
    static const char *const keys[] = { "vmstate", "runningmachine", "runningcpu",
                                        "running-nets-host-mtu", "running-padded" };
    const char *volume = guest_get(main, "vmstate");

    if (volume != NULL) {
        g_ptr_array_add(freed, g_strdup(volume));
    }
    for (size_t i = 0; i < G_N_ELEMENTS(keys); i++) {
        guest_set(main, keys[i], NULL);
    }
}

const char *
guest_snapshot_partial(const GuestConfig *config)
{
    g_autoptr(GPtrArray) names = guest_config_snapshots(config);
    const char *lock = guest_get(guest_config_main(config), "lock");

    for (guint i = 0;
         (lock == NULL || q_is_word_of("snapshot snapshot-delete", lock)) && i < names->len; i++) {
        if (guest_get(guest_config_snapshot(config, names->pdata[i]), "snapstate") != NULL) {
            return names->pdata[i];
        }
    }
    return NULL;
}
