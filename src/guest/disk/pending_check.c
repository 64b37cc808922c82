#include "guest/disk/pending_check.h"
#include <string.h>
#include "base/sorted.h"
#include "guest/core/pending.h"
#include "guest/device/devices.h"
#include "guest/device/hardware.h"
#include "guest/device/ports.h"
#include "guest/power/lifecycle_priv.h"

#define DRIVE_OR_NIC "(ide|sata|scsi|virtio|efidisk|tpmstate|net)\\d+"

static const char *const no_keys[] = { NULL };

static GuestConfig *
copy_config(const GuestConfig *config)
{
    g_autofree char *text = guest_config_text(config);

    return guest_config_parse(text);
}

/* A drive that the request does not name may be on a storage that hangs. */
static void
remove_other_devices(GuestSection *section, const char *const *keys)
{
    g_autoptr(GPtrArray) borrowed = guest_section_keys(section);

    g_ptr_array_add(borrowed, NULL);
    g_auto(GStrv) all = g_strdupv((char **)borrowed->pdata);
    for (char **key = all; *key != NULL; key++) {
        if (q_matches(DRIVE_OR_NIC, *key) && !g_strv_contains(keys, *key)) {
            guest_set(section, *key, NULL);
        }
    }
}

/* Changes @config. @machine: (nullable): as in GuestBuild */
static bool
can_start(const GuestCall *call, GuestConfig *config, const char *const *keys, const char *machine,
          GError **error)
{
    GuestSection *section = guest_config_main(config);
    g_auto(GuestBuild) build = { .machine = machine };
    GuestCall quiet = *call;

    quiet.say = guest_say_nothing;
    remove_other_devices(section, keys);
    if (!guest_build(&quiet, section, &build, error)) {
        return false;
    }
    for (guint i = 0; i < build.command->ports->len; i++) {
        if (!guest_port_check_trunks(build.command->ports->pdata[i], error)) {
            return false;
        }
    }
    for (const char *const *key = keys; *key != NULL; key++) {
        if (g_str_has_prefix(*key, "usb")
            && !guest_devices_ready(call->cfs, section, *key, error)) {
            return false;
        }
    }
    return true;
}

static bool
is_pending(const GuestConfig *config, const char *key)
{
    return guest_get(guest_config_pending(config), key) != NULL
           || g_hash_table_contains(guest_deletions(config), key);
}

static bool
can_take(const GuestCall *call, const GuestConfig *config, const char *key, const char *machine,
         GError **error)
{
    g_autoptr(GuestConfig) wanted = copy_config(config);
    g_autoptr(GPtrArray) ignored = g_ptr_array_new_with_free_func(g_free);

    guest_pending_apply_key(wanted, key, &(GuestChange){ .vmid = call->vmid, .freed = ignored });
    return can_start(call, wanted, (const char *const[]){ key, NULL }, machine, error);
}

bool
guest_pending_check(const GuestCall *call, const GuestConfig *config, const char *const *keys,
                    char **key, GError **error)
{
    g_autoptr(GuestConfig) next = guest_config_effective(config), current = copy_config(config);
    g_autoptr(GPtrArray) changed = g_ptr_array_new();
    g_autoptr(GError) cause = NULL;

    for (const char *const *each = keys; *each != NULL; each++) {
        if (is_pending(config, *each)) {
            g_ptr_array_add(changed, (char *)*each);
        }
    }
    g_ptr_array_sort(changed, q_strcmp_ptr);
    g_ptr_array_add(changed, NULL);
    const char *const *names = (const char *const *)changed->pdata;
    if (names[0] == NULL || can_start(call, next, names, NULL, &cause)) {
        return true;
    }
    g_autofree char *machine = guest_running_machine(call->vmid, NULL);
    if (!can_start(call, current, no_keys, machine, NULL)) {
        return true;
    }
    for (; *names != NULL; names++) {
        /* `hotplug` never applies to a running VM, and scripts set it before the keys it needs. */
        if (strcmp(*names, "hotplug") != 0 && !can_take(call, config, *names, machine, error)) {
            *key = g_strdup(*names);
            return false;
        }
    }
    return q_propagate_error(error, &cause);
}
