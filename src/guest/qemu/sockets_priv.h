#pragma once
#include <glib.h>
#include <sys/types.h>
#include "base/error.h"

/*
 * Sets of TCP sockets (S30). The kernel goes on delivering what a process has sent after the
 * process has closed the socket or died. Such an *orphan* still has the ID of the cgroup in which
 * it was created.
 */
typedef struct GateSockets GateSockets;

GateSockets *gate_sockets_new(void);
GateSockets *gate_sockets_all(GError **error); /* of this network namespace, now */
void gate_sockets_free(GateSockets *sockets);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(GateSockets, gate_sockets_free)

/* These add a selection of @all to @sockets. */
void gate_sockets_add_held(GateSockets *sockets, const GateSockets *all, const GArray *pids);
/** gate_sockets_add_created: those created in @cgroups (element-type uint64_t), except for those
 *  that the calling process or the kernel's SMB client holds. */
void gate_sockets_add_created(GateSockets *sockets, const GateSockets *all, const GArray *cgroups);
/** gate_sockets_add_orphans: those that hold data. @cgroups: (nullable): NULL: of any cgroup */
void gate_sockets_add_orphans(GateSockets *sockets, const GateSockets *all, const GArray *cgroups);
/** gate_sockets_add_kernel_ceph: those of the kernel's Ceph client to OSDs and metadata servers */
void gate_sockets_add_kernel_ceph(GateSockets *sockets, const GateSockets *all);

/** gate_sockets_remove_drained: removes those that are not in @all, or hold no data there. */
void gate_sockets_remove_drained(GateSockets *sockets, GateSockets *all);

bool gate_sockets_any_data(const GateSockets *sockets); /* one holds unacknowledged data */
/** gate_sockets_any_local: whether one is a client of a server on this host, other than Ceph. */
bool gate_sockets_any_local(const GateSockets *sockets);
bool gate_sockets_any_remote(const GateSockets *sockets); /* a client of another host */
GArray *gate_sockets_cgroups(const GateSockets *sockets); /* (element-type uint64_t) */
GStrv gate_sockets_sources(const GateSockets *sockets);   /* their local addresses */

/** gate_sockets_end: destroys them. Returns: true if none of their data can be sent any more */
bool gate_sockets_end(GateSockets *sockets, GError **error);
