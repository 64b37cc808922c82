#include "guest/core/empty_value.h"
#include <string.h>
#include "guest/core/machine.h"

bool
guest_key_unset_by_empty(const GuestKey *key)
{
    /* An empty value is stored for the first three. For the others it could be read as "none",
     * which is not their default, or would discard the VM's UUID. */
    static const char exceptions[] = "boot description tags hotplug memory name smbios1 vmgenid";

    if (key == NULL || (key->type != GUEST_STRING && key->type != GUEST_PROPERTIES)) {
        return false;
    }
    /* An unset shell variable must not detach a device, or delete an unused disk. */
    if (key->count > 0) {
        return strcmp(key->name, "ipconfig") == 0;
    }
    return key->words == NULL && !q_is_word_of(exceptions, key->name);
}

bool
guest_value_unsets(const char *name, const char *value)
{
    return *value == '\0' && guest_key_unset_by_empty(guest_key_find(name, NULL));
}

/* Without its pinned version, Windows would get the hardware of another QEMU release. */
bool
guest_empty_value_keeps(const GuestSection *section, const char *name)
{
    return strcmp(name, "machine") == 0 && guest_windows_version(guest_get(section, "ostype")) != 0;
}
