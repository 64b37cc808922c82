#pragma once
#include "cfs/client/client.h"
#include "guest/core/config.h"
#include "ha/core/model/status.h"
#include "sys/file.h"

/* A guest's configuration file in the cluster, with the version read, so that it is only replaced
 * by somebody who has seen it. */
typedef struct {
    uint32_t vmid;
    char *node;
    char *path; /* "nodes/node1/qemu-server/100.conf" */
    char *text; /* as read */
    char *digest;
    uint64_t version;
    GuestConfig *config;
} GuestFile;

void guest_file_free(GuestFile *file);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(GuestFile, guest_file_free)

char *guest_file_path(const char *node, uint32_t vmid); /* (transfer full) */

/** guest_moved_path: (transfer full): a file with the id of the last migration that took the guest
 *  away from @node with its disks: written by the very update that commits it. */
char *guest_moved_path(const char *node, uint32_t vmid);

/** guest_file_read: @node NULL: this node. Errors: Q_ERROR_NOT_FOUND
 *  "Configuration file 'nodes/n1/qemu-server/100.conf' does not exist" */
GuestFile *guest_file_read(CfsClient *cfs, const char *node, uint32_t vmid, GError **error);

/* Clients know a lost race by these words: of who changes keys or sizes, and of who moves a disk.
 */
#define GUEST_FILE_CHANGED "checksum mismatch (file change by other user?)"
#define GUEST_FILE_CHANGED_MOVE                                                                    \
    "detected modified configuration - file changed by other user? Try again."

/** guest_file_check_digest: @digest (nullable): of what the caller has seen. Errors:
 *  Q_ERROR_CONFLICT with @changed, one of the above */
[[nodiscard]] bool guest_file_check_digest(const GuestFile *file, const char *digest,
                                           const char *changed, GError **error);

/** guest_find_node: (transfer full): the node that has @vmid, of whatever guest type; NULL if none
 * (no error), or with an error */
char *guest_find_node(CfsClient *cfs, uint32_t vmid, GError **error);

/** guest_list: (transfer full): vmids on @node, sorted (element-type uint32_t) */
GArray *guest_list(CfsClient *cfs, const char *node, GError **error);
/** guest_list_polled: (transfer full) (nullable): the same of this node, for a daemon that polls.
 *  The directory is read again only after a change in /etc/pve. */
GArray *guest_list_polled(CfsClient *cfs);

/* What high availability asks of a guest. */
typedef struct {
    bool managed; /* it is a service, and HA ignores neither it nor all of them */
    char *state;  /* requested: "started", "stopped", …; NULL if it is no service */
} GuestHa;
void guest_ha_clear(GuestHa *ha);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(GuestHa, guest_ha_clear)
bool guest_ha_read(CfsClient *cfs, uint32_t vmid, GuestHa *ha, GError **error);

/** guest_ha_ignores_all: HA is disarmed so that people do by hand what it does otherwise: its
 * guests are guests as any other until it is armed again. */
bool guest_ha_ignores_all(CfsClient *cfs);
bool guest_ha_status_ignores_all(const HaStatus *status);

/* A template cannot have the requested state "started". Call one of these before either is set. */
[[nodiscard]] bool guest_ha_check_start(CfsClient *cfs, uint32_t vmid, GError **error);
[[nodiscard]] bool guest_ha_check_template(CfsClient *cfs, uint32_t vmid, GError **error);

/** guest_ha_request: sets the requested state in ha/resources.cfg. */
bool guest_ha_request(CfsClient *cfs, uint32_t vmid, const char *state, GError **error);
