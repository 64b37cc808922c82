#pragma once
#include "ops/sdn/apply.h"
#include "sdn/store.h"

/* A node's part in one apply. */
typedef struct {
    char *name;
    bool is_awaited; /* it is online and has checked the configuration */
    bool has_tunnels;
    GHashTable *known; /* set of subjects whose fault it has had before */
} ApplyNode;

/** apply_nodes_check: has each online node check the pending configuration, and fixes its version
 *  and default MTUs. Returns: (transfer full) (element-type ApplyNode) */
GPtrArray *apply_nodes_check(Ops *ops, SdnStore *store, GPtrArray *objections, GError **error);

/** apply_nodes_await: logs one line for each node when it has reached @version. A node that does
 *  not respond is not awaited again. @failures: (element-type utf8): gets what has gone wrong */
void apply_nodes_await(Ops *ops, GPtrArray *nodes, int64_t version, GPtrArray *failures);

/** apply_nodes_probe: has the nodes test their tunnels' MTU, and warns of what does not pass */
void apply_nodes_probe(Ops *ops, const GPtrArray *nodes);
