#include "ops/conversion/confine.h"
#include <string.h>
#include "base/text_lines.h"
#include "cfs/client/datacenter.h"
#include "cfs/client/queries.h"
#include "guest/config/file.h"
#include "guest/core/pending.h"
#include "guest/core/round_trip.h"
#include "guest/power/confine.h"
#include "ops/ha/node_down.h"

/* Only a VM's own node can read its images. It sets this status key when it has. */
#define CHECKED_KEY "confine-converted"

static bool
exempt(const Conversion *conversion, GuestFile *file, const char *cause, GError **error)
{
    GuestSection *section = guest_config_main(file->config);
    const char *lock = guest_get(section, "lock");

    /* The task that holds the lock would fail on a file that has changed. */
    if (lock != nullptr && strcmp(lock, "suspended") != 0) {
        return q_set_error(error, Q_ERROR_BUSY, "VM %u is locked (%s)", file->vmid, lock);
    }
    guest_set(section, "confine", "0");
    g_autofree char *text = guest_config_checked_text(file->config, error);
    if (text == nullptr || !cfs_write(conversion->cfs, file->path, text, file->version, error)) {
        return q_prefix_error(error, "VM %u: ", file->vmid);
    }
    conversion_note(conversion, "VM %u gets 'confine: 0', so its QEMU stays root: %s", file->vmid,
                    cause);
    return true;
}

/* @is_checked: its node has read its images, or cannot */
static bool
convert_vm(const Conversion *conversion, const char *node, uint32_t vmid, bool is_checked,
           GError **error)
{
    g_autoptr(GuestFile) file = guest_file_read(conversion->cfs, node, vmid, error);

    if (file == nullptr || guest_is_exempt(guest_config_main(file->config))) {
        return file != nullptr;
    }
    g_autoptr(GuestConfig) next = guest_config_effective(file->config);
    const GuestSection *sections[] = { guest_config_main(file->config), guest_config_main(next) };
    bool is_own = strcmp(node, conversion->node) == 0;

    for (size_t i = 0; i < G_N_ELEMENTS(sections); i++) {
        g_autofree char *cause =
            guest_confine_old_exemption(conversion->cfs, vmid, sections[i], is_own);

        if (cause != nullptr) {
            return exempt(conversion, file, cause, error);
        }
    }
    return is_checked
           || q_set_error(error, Q_ERROR_BUSY, "node '%s' has yet to check the images of its VMs",
                          node);
}

static bool
convert_node(const Conversion *conversion, const char *node, GError **error)
{
    CfsClient *cfs = conversion->cfs;
    bool is_own = strcmp(node, conversion->node) == 0, is_complete = true;
    g_autofree char *checked = cfs_status_get(cfs, node, CHECKED_KEY, nullptr);
    bool is_checked = is_own || checked != nullptr || !node_down_is_online(cfs, node);
    g_autoptr(GArray) vmids = guest_list(cfs, node, error);

    if (vmids == nullptr) {
        return false;
    }
    for (guint i = 0; i < vmids->len; i++) {
        is_complete &= convert_vm(conversion, node, g_array_index(vmids, uint32_t, i), is_checked,
                                  is_complete ? error : nullptr);
    }
    return is_complete && (!is_own || cfs_status_set(cfs, CHECKED_KEY, "1", error));
}

static bool
remove_option(const Conversion *conversion, GError **error)
{
    g_autofree char *text = cfs_read_or_empty(conversion->cfs, DATACENTER_FILE, nullptr, error);
    g_autofree char *value = q_text_option(text, "confine");
    g_autoptr(GHashTable) nothing = g_hash_table_new(g_str_hash, g_str_equal);

    if (value == nullptr) {
        return text != nullptr;
    }
    if (!datacenter_update(conversion->cfs, nothing, (char *[]){ (char *)"confine", nullptr },
                           false, error)) {
        return false;
    }
    conversion_note(conversion, "removed 'confine: %s' from " DATACENTER_FILE, value);
    return true;
}

bool
conversion_confine(const Conversion *conversion, GError **error)
{
    g_autoptr(GPtrArray) nodes = cfs_list(conversion->cfs, "nodes", error);
    bool is_complete = nodes != nullptr;

    for (guint i = 0; nodes != nullptr && i < nodes->len; i++) {
        const CfsEntry *node = nodes->pdata[i];

        is_complete &= convert_node(conversion, node->name, is_complete ? error : nullptr);
    }
    return is_complete && remove_option(conversion, error);
}
