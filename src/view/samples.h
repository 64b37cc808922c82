#pragma once
#include "view/view.h"

/* The view's VMs as plain values, for metrics. Any thread may call these functions. */

typedef enum {
    VIEW_UPTIME,
    VIEW_CPU,
    VIEW_CPUS,
    VIEW_MEMORY_USED,
    VIEW_MEMORY,
    VIEW_DISK,
    VIEW_NET_IN,
    VIEW_NET_OUT,
    VIEW_DISK_READ,
    VIEW_DISK_WRITE,
    VIEW_VALUES
} ViewValue;

/* Immutable, so that it can be used after the view has moved on. */
typedef struct {
    uint32_t vmid;
    char *name;
    char *tags, *lock; /* (nullable) */
    /* Static or interned: */
    const char *node, *type;
    const char *status;          /* running, stopped, unknown */
    const char *ha_state, *pool; /* (nullable) */
    const char *halt;            /* (nullable): QEMU's state while it is paused */
    bool template, onboot;
    bool is_exempt, needs_root; /* it has `confine: 0`; its args need that */
    double values[VIEW_VALUES]; /* -1: unknown */
} ViewSample;

/** view_samples: (transfer full) (element-type ViewSample): sorted by VMID */
GPtrArray *view_samples(ClusterView *view);

/** view_rows: (transfer full): all rows of @type, "node" or "storage", as /cluster/resources has
 *  them */
JsonArray *view_rows(ClusterView *view, const char *type);

bool view_is_ready(ClusterView *view); /* as view_wait(), without waiting */
bool view_ha_is_disarmed(ClusterView *view);
