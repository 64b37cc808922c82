#include "setup/nics.h"
#include <string.h>
#include "base/json_fields.h"
#include "netdev/interfaces_file.h"
#include "network/core/state.h"
#include "ops/setup/setup_priv.h"

#define LINK_DIR "/etc/systemd/network"
#define LINK_PREFIX LINK_DIR "/70-quorate-"
#define RESERVE_PREFIX LINK_DIR "/71-quorate-" /* the first file that matches applies */

static bool
has_entry(const char *name, const char *entry)
{
    g_autofree char *path = g_build_filename("/sys/class/net", name, entry, NULL);

    return setup_exists(path);
}

static bool
file_has(const char *before, const char *name, const char *after, const char *text)
{
    g_autofree char *path = g_strconcat(before, name, after, NULL);
    g_autofree char *content = q_file_read_or_empty(path);

    return strstr(content, text) != NULL;
}

/* Only one .link file applies to a device, so ours would hide the administrator's. */
static bool
has_own_link_file(JsonObject *nic)
{
    g_autofree char *path =
        g_strdup_printf("/run/udev/data/n%d", (int)q_json_int(nic, "ifindex", 0));
    g_autofree char *data = q_file_read_or_empty(path);

    return strstr(data, "ID_NET_LINK_FILE=" LINK_PREFIX) == NULL
           && (strstr(data, "ID_NET_LINK_FILE=/etc/") != NULL
               || strstr(data, "ID_NET_LINK_FILE=/run/") != NULL);
}

static bool
is_pinned(JsonObject *nic)
{
    g_autoptr(GPtrArray) files = q_dir_names(LINK_DIR, "*.link");

    for (guint i = 0; i < files->len; i++) {
        if (file_has(LINK_DIR "/", files->pdata[i], "", setup_nic_mac(nic))) {
            return true;
        }
    }
    return g_str_has_prefix(q_json_string(nic, "ifname", ""), "enx") || has_own_link_file(nic);
}

/* Virtual functions and some cheap NICs get a random address at each boot: type 1. */
static bool
is_wired_nic(JsonObject *nic)
{
    const char *name = q_json_string(nic, "ifname", "");

    return strcmp(q_json_string(nic, "link_type", ""), "ether") == 0 && has_entry(name, "device")
           && !has_entry(name, "wireless") && !has_entry(name, "device/physfn")
           && !file_has("/sys/class/net/", name, "/addr_assign_type", "1");
}

/* Returns: (transfer container) (element-type JsonObject) */
static GPtrArray *
find_unpinned(const Setup *setup, bool with_kernel_name)
{
    g_autoptr(GPtrArray) devices = q_json_objects(setup->network, "devices");
    GPtrArray *nics = g_ptr_array_new();

    for (guint i = 0; i < devices->len; i++) {
        JsonObject *nic = devices->pdata[i];

        if (is_wired_nic(nic) && !is_pinned(nic)
            && setup_nic_has_kernel_name(nic) == with_kernel_name) {
            g_ptr_array_add(nics, nic);
        }
    }
    return nics;
}

/* Returns: (nullable) */
static const char *
list_unpinned(Setup *setup, bool with_kernel_name)
{
    g_autoptr(GPtrArray) nics = find_unpinned(setup, with_kernel_name);
    GString *names = g_string_new(NULL);

    for (guint i = 0; i < nics->len; i++) {
        g_string_append_printf(names, "%s%s", i > 0 ? ", " : "",
                               q_json_string(nics->pdata[i], "ifname", ""));
    }
    return setup_keep(setup, g_string_free(names, nics->len == 0));
}

void
setup_gather_nics(Setup *setup)
{
    if (!setup->facts.shares_system) {
        setup->facts.unpinned_nics = list_unpinned(setup, false);
        setup->facts.kernel_named_nics = list_unpinned(setup, true);
    }
}

/* @text: (nullable): NULL writes nothing */
static bool
write_link_file(const char *prefix, const char *name, const char *text, GError **error)
{
    g_autofree char *path = g_strconcat(prefix, name, ".link", NULL);

    return text == NULL
           || (q_file_make_dir(LINK_DIR, 0755, error)
               && q_file_write_atomic(path, text, strlen(text), 0644, error));
}

bool
setup_pin_nics(Setup *setup, GError **error)
{
    g_autoptr(GPtrArray) nics = find_unpinned(setup, false);
    g_autoptr(Interfaces) file = interfaces_file_expand(setup->facts.interfaces);
    g_autofree char *interfaces = interfaces_text(file);
    g_autofree char *tool = g_find_program_in_path("update-initramfs");

    for (guint i = 0; i < nics->len; i++) {
        g_autofree char *text = setup_nic_link_file(nics->pdata[i], interfaces);
        const char *name = q_json_string(nics->pdata[i], "ifname", "");
        g_autofree char *reserve = setup_nic_reserve_file(name);

        if (!write_link_file(LINK_PREFIX, name, text, error)
            || !write_link_file(RESERVE_PREFIX, name, reserve, error)) {
            return false;
        }
    }
    /* The udev of the initramfs names the NICs first, from its own copy of the files. */
    if (tool != NULL) {
        setup_try_logged(setup, SETUP_ARGV("update-initramfs", "-u"));
    }
    return true;
}
