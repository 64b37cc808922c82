#include "guest/confine/user_ids.h"
#include <grp.h>
#include <pwd.h>

constexpr uid_t SPARE_IDS = 4000000000; /* two for each VM: QEMU's, then swtpm's */
constexpr uint32_t SPARE_VMID_MAX = 99999999;
constexpr guint64 LOOKUP_US = 2 * G_USEC_PER_SEC;

typedef struct {
    uid_t id;
    GAsyncQueue *result; /* gets one string, which is empty if the ID is free */
} Lookup;

static gpointer
look_up(gpointer data)
{
    g_autofree Lookup *lookup = data;
    constexpr size_t ENTRY_BYTES = 1 << 20; /* a group lists its members */
    g_autofree char *buffer = g_malloc(ENTRY_BYTES);
    struct passwd user, *has_user = nullptr;
    struct group group, *has_group = nullptr;

    getpwuid_r(lookup->id, &user, buffer, ENTRY_BYTES, &has_user);
    if (has_user == nullptr) {
        getgrgid_r(lookup->id, &group, buffer, ENTRY_BYTES, &has_group);
    }
    g_async_queue_push(lookup->result,
                       has_user != nullptr    ? g_strdup_printf("user '%s'", user.pw_name)
                       : has_group != nullptr ? g_strdup_printf("group '%s'", group.gr_name)
                                              : g_strdup(""));
    g_async_queue_unref(lookup->result);
    return nullptr;
}

/* A directory server that does not respond must not delay a failover. Local files come first.
 * Returns: (transfer full) (nullable): the user or group that has @id */
static char *
owner_of(uid_t id)
{
    g_autoptr(GAsyncQueue) result = g_async_queue_new_full(g_free);
    Lookup lookup = { id, g_async_queue_ref(result) };

    g_thread_unref(g_thread_new("user-lookup", look_up, g_memdup2(&lookup, sizeof lookup)));
    g_autofree char *owner = g_async_queue_timeout_pop(result, LOOKUP_US);
    return owner != nullptr && owner[0] != '\0' ? g_steal_pointer(&owner) : nullptr;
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
