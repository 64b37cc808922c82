#pragma once
#include "base/json.h"

/*
 * Root opens the files, devices and sockets of a confined QEMU. The command line
 * (confined_command.h) and the monitor (confined_qmp.h) share these functions, and differ only in
 * how they pass a descriptor. An unconfined QEMU gets only the files of untrusted storages that
 * way.
 */

#define PASSING_FDSET "/dev/fdset/"
#define PASSING_BASE "base-"

typedef struct Passing Passing;
struct Passing {
    uint32_t vmid;
    /* Takes @fd, and puts it into a new fdset with the opaque text @label. Returns: its ID, or -1
     */
    int64_t (*add_fdset)(Passing *passing, int fd, const char *label, GError **error);
    /* Takes @fd. Returns: (transfer full): the name or number by which QEMU knows it */
    char *(*add_fd)(Passing *passing, int fd, GError **error);
    /* Opens @node by itself, before the node that refers to it. Its name has PASSING_BASE. */
    bool (*add_node)(Passing *passing, JsonObject *node, GError **error);
    /* (nullable): lets QEMU open the files in @directory by name. Only a start can do that. */
    void (*allow_directory)(Passing *passing, const char *directory);
    /* (nullable): takes @fd, a memfd. Returns: (transfer full): a path by which QEMU opens it */
    char *(*add_memory)(Passing *passing, int fd, GError **error);

    bool is_unconfined;
    bool has_nfs; /* (out): QEMU is an NFS client */
};

/** passing_fd: takes @fd, which is @path opened for the block node @node or (NULL) for a device.
 *  Returns: (transfer full): the name for QEMU, "/dev/fdset/N" */
char *passing_fd(Passing *passing, const char *node, const char *path, int fd, GError **error);

/** passing_label_node: (transfer full) (nullable): the block node that an fdset was made for */
char *passing_label_node(const char *label);
const char *passing_label_path(const char *label); /* borrowed; "" if it is not ours */

/** passing_restore_paths: (transfer full): @text with the path for each fdset of @labels.
 *  @labels: the fdset's ID as a string -> its label */
char *passing_restore_paths(const char *text, GHashTable *labels);

/** passing_block_node: rewrites the options of blockdev-add, and adds the backing files of qcow2
 *  images. Errors: Q_ERROR_DENIED if an image names a file that the VM must not read */
bool passing_block_node(Passing *passing, JsonObject *node, GError **error);

/**
 * passing_check_opened: for an unconfined QEMU, before a VM can use its new nodes
 * @nodes: the response of query-named-block-nodes
 * @passed: how the names of passed files begin
 *
 * A header can change after root has read it, and no option keeps QEMU from opening the data file
 * or the extents that it then names.
 */
[[nodiscard]] bool passing_check_opened(JsonArray *nodes, const char *passed, GError **error);

/** passing_object: rewrites the options of object-add: a secret gets a file that QEMU can read. */
bool passing_object(Passing *passing, JsonObject *object, GError **error);

/** passing_tap: opens the queues of the tap @ifname, and /dev/vhost-net for each if @vhost.
 *  Returns: (transfer full): the options of the netdev that name them, all strings */
JsonObject *passing_tap(Passing *passing, const char *ifname, int queues, bool vhost,
                        GError **error);

/** passing_bind: a Unix socket at @path for QEMU to listen on. Returns: its descriptor, or -1 */
int passing_bind(const char *path, GError **error);
