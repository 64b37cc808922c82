#pragma once
#include <sys/types.h>
#include "base/error.h"

/*
 * What is in force for a running VM (docs/internals/confinement.md).
 *
 * A QEMU that runs under its own user ID has a directory, VMID.confined, which only root writes and
 * only that user reads. The one place where QEMU can create something is its subdirectory for
 * sockets. Root never uses a path in there: it first moves the socket out.
 */

#define CONFINEMENT_SOCKETS "sockets"
#define CONFINEMENT_TLS "tls"
#define CONFINEMENT_USB "usb" /* exists if QEMU may open USB devices */

/** confinement_begin: creates the directory for a QEMU with the user @id (user_ids.h). From then on
 *  the VM counts as confined. */
bool confinement_begin(uint32_t vmid, uid_t id, GError **error);
uid_t confinement_user(uint32_t vmid);  /* that @id; -1 if the VM is not confined */
void confinement_remove(uint32_t vmid); /* the directory and the status */

/** confinement_is_active: whether QEMU has its own user ID, and needs descriptors for its files */
bool confinement_is_active(uint32_t vmid);

/** confinement_path: (transfer full): of @name in the VM's directory */
char *confinement_path(uint32_t vmid, const char *name);

/** confinement_write: a file that QEMU can read. Returns: (transfer full): its path */
char *confinement_write(uint32_t vmid, const char *name, const char *data, size_t length,
                        GError **error);

/** confinement_share_socket: lets a confined QEMU connect to the socket at @path, which root has
 *  created. Without confinement it does nothing. */
bool confinement_share_socket(uint32_t vmid, const char *path, GError **error);

/** confinement_socket_place: (transfer full): where QEMU can create the socket meant for @path */
char *confinement_socket_place(uint32_t vmid, const char *path);

/** confinement_take_socket: moves it from there to @path, if it is a socket of that QEMU */
bool confinement_take_socket(uint32_t vmid, const char *path, GError **error);

/* ------------------------------------------------------------------ the status */

typedef enum { CONFINEMENT_NONE, CONFINEMENT_PARTIAL, CONFINEMENT_FULL } ConfinementLevel;

/** confinement_add_limit: records a reason why the VM is less than fully confined. */
void confinement_add_limit(uint32_t vmid, const char *format, ...) G_GNUC_PRINTF(2, 3);

/** confinement_note_filter: records that a QEMU that runs as root has a system call filter. */
void confinement_note_filter(uint32_t vmid);

/** confinement_status: of a running VM. @reason: (out) (transfer full): NULL if it is full */
ConfinementLevel confinement_status(uint32_t vmid, char **reason);
const char *confinement_level_name(ConfinementLevel level); /* "none", "partial", "full" */
