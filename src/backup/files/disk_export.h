#pragma once
#include "backup/core/vma_header.h"

/*
 * A read-only NBD server for the disks of a backup, with only what QEMU needs. An export has the
 * name of its device. The client is not trusted. Source: the NBD protocol's specification.
 */
typedef bool (*DiskExportRead)(gpointer data, const VmaDevice *device, uint64_t offset, void *bytes,
                               size_t length);

/** disk_export_serve: accepts clients of @listener and serves them in this thread, until @stop_fd
 *  is readable. */
void disk_export_serve(int listener, int stop_fd, const VmaHeader *header, DiskExportRead read,
                       gpointer data);
