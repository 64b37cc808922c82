#pragma once
#include <stdbool.h>
#include <stdint.h>
#include <glib.h>
#include "sys/process.h"

/* An image from outside, before anybody trusts it. */
typedef struct {
    char *format;
    uint64_t size_bytes; /* as a guest would see it */
    int snapshots;       /* inside it */
} StorageImage;
void storage_image_clear(StorageImage *image);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(StorageImage, storage_image_clear)

/**
 * storage_image_look:
 * @format: (nullable): what it is taken for; NULL: what its first bytes say
 *
 * It must stand alone, since QEMU would read every file that it names (/etc/shadow, say), and be
 * whole: what is missing at the end of a broken transfer would be read as zeroes.
 *
 * qemu-img runs in a sandbox (sys/sandbox.h) in which it can open only the image.
 *
 * Errors: Q_ERROR_INVALID, Q_ERROR_IO, Q_ERROR_UNSUPPORTED
 */
bool storage_image_look(const char *path, const char *format, StorageImage *image, GError **error);

/* For each message that proposes `qemu-img check -r all`. */
#define STORAGE_REPAIR_RISK                                                                        \
    "a repair can drop blocks, so first copy the image and disable the VM's replication jobs"

/**
 * storage_image_is_damaged: checks the metadata of the qcow2 image @path, in the same sandbox. It
 *   takes no lock, and another program may write to the image.
 * @limits: (nullable): only its timeout and its tick count
 *
 * Returns: also false if the check could not be made
 */
bool storage_image_is_damaged(const char *path, const QRunOptions *limits);

typedef struct {
    const char *source, *source_format; /* a path */
    const char *target, *target_format; /* an existing volume: a path, or an address of QEMU */
    bool target_is_zero;
    bool (*tick)(const char *out, gpointer data); /* (nullable): as in QRunOptions */
    gpointer data;
} StorageImageCopy;

/** storage_image_copy: converts an image from outside, in the same sandbox. */
bool storage_image_copy(const StorageImageCopy *copy, GError **error);

/* A confined tool has no network and no keys, so qemu-nbd opens a volume on a server for it. */
typedef struct {
    const char *address, *format;
    bool is_read_only;
    bool (*work)(int nbd_fd, gconstpointer data, GError **error); /* @nbd_fd: borrowed */
    gconstpointer data;
} StorageImageService;

/** storage_image_serve: calls @service's work with a connection, and waits for the server's end. */
bool storage_image_serve(const StorageImageService *service, GError **error);
