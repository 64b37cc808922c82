#include "guest/qemu/graph_permit.h"
#include "base/property_string.h"

struct GraphPermit {
    uint32_t vmid;
    GThread *thread;
};

static GList *permits;
G_LOCK_DEFINE_STATIC(permits);

GraphPermit *
graph_permit_new(uint32_t vmid)
{
    GraphPermit *permit = g_new(GraphPermit, 1);

    *permit = (GraphPermit){ vmid, g_thread_self() };
    G_LOCK(permits);
    permits = g_list_prepend(permits, permit);
    G_UNLOCK(permits);
    return permit;
}

void
graph_permit_free(GraphPermit *permit)
{
    G_LOCK(permits);
    permits = g_list_remove(permits, permit);
    G_UNLOCK(permits);
    g_free(permit);
}

static bool
has_permit(uint32_t vmid)
{
    bool found = false;

    G_LOCK(permits);
    for (GList *link = permits; !found && link != NULL; link = link->next) {
        const GraphPermit *permit = link->data;

        found = permit->vmid == vmid && permit->thread == g_thread_self();
    }
    G_UNLOCK(permits);
    return found;
}

bool
graph_permit_check(uint32_t vmid, const char *command, GError **error)
{
    bool changes = g_str_has_prefix(command, "blockdev-") || g_str_has_prefix(command, "block-job-")
                   || g_str_has_prefix(command, "block-export-")
                   || q_is_word_of("block_resize transaction x-blockdev-set-iothread", command);

    return !changes || has_permit(vmid)
           || q_set_error(error, Q_ERROR_INTERNAL,
                          "VM %u: %s outside an operation that declares the block graph", vmid,
                          command);
}
