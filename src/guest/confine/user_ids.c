#include "guest/confine/user_ids.h"
#include <string.h>
#include "sys/log.h"
#include "sys/process.h"

constexpr uid_t SPARE_IDS = 4000000000; /* two for each VM: QEMU's, then swtpm's */
constexpr uint32_t SPARE_VMID_MAX = 99999999;
constexpr int LOOKUP_MS = 2000;

/* A directory server that does not respond must not delay a failover, and the C library's lookups
 * have no timeout. Local files come first.
 * Returns: (transfer full) (nullable): the user or group that has @id */
static char *
owner_of(uid_t id)
{
    static const char *const databases[][2] = { { "passwd", "user" }, { "group", "group" } };
    g_autofree char *number = g_strdup_printf("%u", id);

    for (size_t i = 0; i < G_N_ELEMENTS(databases); i++) {
        const char *const argv[] = { "/usr/bin/getent", databases[i][0], number, nullptr };
        g_autoptr(GError) error = nullptr;
        g_autofree char *entry = nullptr;
        int status =
            q_run(argv, &(QRunOptions){ .timeout_ms = LOOKUP_MS }, &entry, nullptr, &error);

        if (status == 0) {
            return g_strdup_printf("%s '%.*s'", databases[i][1], (int)strcspn(entry, ":"), entry);
        }
        if (status < 0) {
            q_warn("continuing without a check of the user ID %u: %s", id, error->message);
            break;
        }
    }
    return nullptr;
}

bool
confinement_choose_id(uid_t first, uint32_t vmid, uid_t *id, GError **error)
{
    g_autofree char *owner = owner_of(first + vmid);

    if (owner == nullptr) {
        *id = first + vmid;
        return true;
    }
    uid_t spare = SPARE_IDS + 2 * vmid + (first == CONFINEMENT_TPM_IDS);
    bool has_spare = vmid != 0 && vmid <= SPARE_VMID_MAX;
    g_autofree char *spare_owner = has_spare ? owner_of(spare) : nullptr;
    if (!has_spare || spare_owner != nullptr) {
        return q_set_error(error, Q_ERROR_CONFLICT,
                           "cannot confine the VM: the host's %s has the ID %u, which is reserved "
                           "for VMs. Give it another ID",
                           owner, first + vmid);
    }
    *id = spare;
    return true;
}
