#include "sdn/lookup.h"
#include <net/if.h>
#include "netd/client.h"
#include "netdev/name.h"
#include "sdn/node.h"
#include "sdn/store.h"
#include "sys/clock.h"

enum { POLL_MS = 10, WAKE_MS = 1000 };

struct SdnLookup {
    CfsClient *cfs;
    bool is_read;
    SdnConfig *running; /* NULL: it is unreadable */
    SdnStatus *status;
    int64_t deadline_ms;
    GError *unreachable; /* (nullable): quorate-netd did not respond */
};

SdnLookup *
sdn_lookup_new(CfsClient *cfs)
{
    SdnLookup *lookup = g_new0(SdnLookup, 1);

    lookup->cfs = cfs;
    return lookup;
}

void
sdn_lookup_free(SdnLookup *lookup)
{
    if (lookup != NULL) {
        sdn_config_free(lookup->running);
        sdn_status_free(lookup->status);
        g_clear_error(&lookup->unreachable);
        g_free(lookup);
    }
}

static void
read_status(SdnLookup *lookup)
{
    sdn_status_free(lookup->status);
    lookup->status = sdn_status_read(lookup->cfs, cfs_client_node(lookup->cfs));
}

static const SdnConfig *
running_of(SdnLookup *lookup)
{
    if (!lookup->is_read) {
        lookup->is_read = true;
        lookup->running = sdn_running_read(lookup->cfs, NULL);
    }
    return lookup->running;
}

const SdnItem *
sdn_lookup_vnet(SdnLookup *lookup, const char *bridge)
{
    return netdev_name_resolve(running_of(lookup), bridge).vnet;
}

bool
sdn_lookup_check_name(SdnLookup *lookup, const char *bridge, GError **error)
{
    return netdev_name_check_attach(running_of(lookup), bridge, error);
}

/* Devices outlive the daemon, so a bridge that exists will do when the daemon is down. */
static void
await_vnet(SdnLookup *lookup, const SdnItem *vnet)
{
    for (;;) {
        SdnState state = sdn_status_of(lookup->status, lookup->running, vnet, NULL);

        if (if_nametoindex(vnet->id) != 0
            && (state == SDN_AVAILABLE || (state == SDN_PENDING && lookup->unreachable != NULL))) {
            return;
        }
        if (lookup->deadline_ms == 0) {
            lookup->deadline_ms = q_clock_mono_ms() + NETD_TIMEOUT_MS;
            sdn_node_wake(WAKE_MS, &lookup->unreachable);
        } else if (q_clock_mono_ms() >= lookup->deadline_ms) {
            return;
        }
        g_usleep(POLL_MS * G_TIME_SPAN_MILLISECOND);
        read_status(lookup);
    }
}

bool
sdn_lookup_check(SdnLookup *lookup, const SdnItem *vnet, bool wait, GError **error)
{
    const char *node = cfs_client_node(lookup->cfs), *why = NULL;

    if (!sdn_zone_is_on(vnet->parent, node)) {
        return q_set_error(error, Q_ERROR_NOT_FOUND,
                           "vnet '%s' is not available on node '%s': zone '%s' is limited to %s",
                           vnet->id, node, vnet->parent->id, sdn_get(vnet->parent, "nodes"));
    }
    if (lookup->status == NULL) {
        read_status(lookup);
    }
    if (wait) {
        await_vnet(lookup, vnet);
    }
    if (sdn_status_of(lookup->status, lookup->running, vnet, &why) != SDN_ERROR) {
        why = !wait || if_nametoindex(vnet->id) != 0 ? NULL
              : lookup->unreachable != NULL          ? lookup->unreachable->message
                                                     : "quorate-netd has not created it in time";
    }
    return why == NULL
           || q_set_error(error, Q_ERROR_IO, "vnet '%s' is not available on node '%s': %s",
                          vnet->id, node, why);
}
