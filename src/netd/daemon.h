#pragma once
#include "cfs/client/client.h"
#include "rpc/server.h"

/*
 * The frame of quorate-netd: one main loop, a watch on /etc/pve and the control socket. The work is
 * done by modules. They may read through the waiting calls of cfs/client/client.h, which cfsd
 * serves from memory, also without quorum. They must write through cfs_client_send(): an update can
 * take seconds, and starting VMs wait for this daemon.
 */
typedef struct Netd Netd;

typedef struct {
    GHashTable *paths; /* set of the changed paths under the module's prefixes; NULL: read all */
    uint64_t sequence; /* what is read from now on includes every update up to this one */
    bool quorate;
} NetdChange;

typedef struct {
    const char *name; /* "MODULE.VERB" */
    /* Must end, now or later, in cfs_request_ok() or cfs_request_refuse(). */
    void (*run)(gpointer state, CfsRequest *request);
    /* false: before run(), the modules get every change that the caller can have seen.
     * true: runs at once, also while quorate-cfsd is unreachable. */
    bool immediate;
} NetdOp;

typedef struct {
    const char *const *prefixes; /* of the paths to watch, %NULL-terminated */
    /* Returns the module's state. @cfs is borrowed and not connected yet. On a host this runs
     * before the network is up. */
    gpointer (*start)(CfsClient *cfs);
    /* Files or quorum changed. After each connection to cfsd it is called with no paths: status
     * keys must then be published again. Changes that arrive together come in one call. */
    void (*changed)(gpointer state, const NetdChange *change);
    const NetdOp *ops;            /* (nullable): up to one without a name */
    void (*stop)(gpointer state); /* frees the state; what is in the kernel stays there */
} NetdModule;

/** netd_new: starts @modules (%NULL-terminated), which get changes in this order.
 *  Errors: the socket cannot be created. */
Netd *netd_new(const NetdModule *const *modules, GError **error);
void netd_free(Netd *netd);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Netd, netd_free)
