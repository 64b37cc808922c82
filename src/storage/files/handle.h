#pragma once
#include "storage/config/set.h"
#include "sys/sandbox.h"

/*
 * A volume for another program, such as qemu-img. On an untrusted storage (core/trust.h), a handle
 * holds the volume's file open, with every file that its header names: backing files, a data file
 * or extents. All of them have passed storage_open_beneath(). For the image of a confined VM, they
 * have passed the rule of confined_images.h. Elsewhere it is only the address.
 */
typedef struct StorageHandle StorageHandle;

/**
 * storage_handle_open:
 * @section: (nullable): NULL for a file of the host
 * @path: as for files.h; for a storage without files, the volume's address
 * @format: as which it will be opened
 *
 * Errors: only in these two cases. Q_ERROR_NOT_FOUND if @path does not exist; Q_ERROR_INVALID if it
 *   or a file that it names is outside the storage; Q_ERROR_DENIED if the VM must not use that
 * file.
 */
StorageHandle *storage_handle_open(const QSection *section, const char *path, const char *format,
                                   GError **error);
/** storage_handle_for: likewise, for a caller that has only the @address (open_volume.h) */
StorageHandle *storage_handle_for(const char *address, const char *format, GError **error);
/** storage_handle_allow_commit: a tool that writes @handle may also write its backing file. */
void storage_handle_allow_commit(StorageHandle *handle);
void storage_handle_free(StorageHandle *handle); /* NULL is fine */
G_DEFINE_AUTOPTR_CLEANUP_FUNC(StorageHandle, storage_handle_free)

/** storage_handle_address: borrowed. On an untrusted storage this names the open descriptor, unless
 *  the image names other files, which QEMU finds by the image's own path. */
const char *storage_handle_address(const StorageHandle *handle);

/** storage_handle_read: as q_file_read(). @section: as for storage_handle_open() */
char *storage_handle_read(const StorageHandle *handle, const QSection *section, size_t max_bytes,
                          size_t *length, GError **error);

/**
 * storage_handle_run: as q_run_ok(), for a tool whose @argv has the addresses of the two handles
 * @input, @output: (nullable): what it reads, and what it writes
 *
 * Such an image can get another header while the tool starts. So the tool runs
 * in a sandbox (sys/sandbox.h) in which it can open only the files of the handles. For an image
 * that it reaches through libnfs, it also gets the network. A volume on iSCSI or Ceph is opened by
 * a qemu-nbd outside the sandbox, which alone has the keys.
 */
bool storage_handle_run(const char *const *argv, const QRunOptions *options,
                        const StorageHandle *input, const StorageHandle *output, char **out,
                        GError **error);

/** storage_handle_sandbox: for a tool that is started in another way.
 *  @sandbox: (out): the caller frees its two lists. Returns: false if the tool gets no sandbox */
bool storage_handle_sandbox(const StorageHandle *input, const StorageHandle *output,
                            QSandbox *sandbox);

/** storage_handle_write: likewise, as q_space_run() for @output */
bool storage_handle_write(const char *const *argv, const QRunOptions *options,
                          const StorageHandle *input, const StorageHandle *output,
                          uint64_t size_bytes, GError **error);
