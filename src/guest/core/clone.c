#include "guest/core/clone.h"
#include <string.h>
#include "guest/core/drive.h"

static bool
is_left_out(const char *name)
{
    const GuestKey *key = guest_key_find(name, NULL);

    return q_is_word_of("lock parent snaptime snapstate template vmstate runningmachine runningcpu "
                        "running-nets-host-mtu running-padded protection",
                        name)
           || (key != NULL
               && (key->properties == guest_unused_rows || key->properties == guest_efidisk_rows
                   || key->properties == guest_tpm_rows));
}

static bool
is_disk_with_data(const char *name, const char *value)
{
    const GuestKey *key = guest_key_find(name, NULL);
    g_autoptr(GuestDrive) drive =
        key != NULL && guest_key_is_disk(key) ? guest_drive_parse(name, value, NULL) : NULL;

    return drive != NULL && !drive->cdrom;
}

static char *
with_new(const GuestSection *section, const char *name, const char *member, const char *value)
{
    g_autoptr(QPropertyString) string = guest_get_properties(section, name, NULL);

    if (string == NULL) {
        return g_strdup(guest_get(section, name));
    }
    q_property_set(string, member, value);
    return q_property_string_text(string);
}

static void
copy_key(const GuestSection *from, const char *name, GuestSection *to,
         const GuestCloneIdentity *identity)
{
    const GuestKey *key = guest_key_find(name, NULL);

    if (key != NULL && key->properties == guest_net_rows) {
        g_autofree char *mac = identity->new_mac(identity->data);
        g_autofree char *value = with_new(from, name, "macaddr", mac);
        guest_set(to, name, value);
    } else if (strcmp(name, "smbios1") == 0) {
        g_autofree char *value = with_new(from, name, "uuid", identity->uuid);
        guest_set(to, name, value);
    } else if (strcmp(name, "vmgenid") == 0 && strcmp(guest_get(from, name), "0") != 0) {
        guest_set(to, name, identity->generation);
    } else {
        guest_set(to, name, guest_get(from, name));
    }
}

void
guest_clone_section(const GuestSection *from, uint32_t vmid, GuestSection *to,
                    const GuestCloneIdentity *identity)
{
    g_autoptr(GPtrArray) keys = guest_section_keys(from);
    const char *name = guest_get(from, "name");
    g_autofree char *copy = name != NULL ? g_strdup_printf("Copy-of-VM-%s", name)
                                         : g_strdup_printf("Copy-of-VM-%u", vmid);

    for (guint i = 0; i < keys->len; i++) {
        if (!is_left_out(keys->pdata[i])
            && !is_disk_with_data(keys->pdata[i], guest_get(from, keys->pdata[i]))) {
            copy_key(from, keys->pdata[i], to, identity);
        }
    }
    guest_set(to, "name", identity->name != NULL ? identity->name : copy);
    if (identity->description != NULL) {
        guest_set(to, "description", identity->description);
    }
}
