#include "ops/conversion/options.h"
#include "base/text_lines.h"
#include "cfs/client/datacenter.h"
#include "cfs/client/queries.h"

bool
conversion_remove_compat(const Conversion *conversion, GError **error)
{
    g_autofree char *text = cfs_read_or_empty(conversion->cfs, DATACENTER_FILE, nullptr, error);
    g_autofree char *level = q_text_option(text, "pve-compat");

    if (level == nullptr) {
        return text != nullptr;
    }
    g_autoptr(GHashTable) none = g_hash_table_new(g_str_hash, g_str_equal);
    if (!datacenter_update(conversion->cfs, none, (char *[]){ (char *)"pve-compat", nullptr },
                           false, error)) {
        return false;
    }
    conversion_note(conversion, "removed 'pve-compat: %s' from " DATACENTER_FILE, level);
    return true;
}
