#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>
#include "api/files.h"
#include "api/storage/methods.h"
#include "backup/archive.h"
#include "storage/volume/transfer.h"
#include "sys/fd.h"
#include "sys/tcp.h"

/* What only `pvesm` has: volumes as streams, configurations inside backups. */

typedef struct {
    char *volume;
    char *format;
    char *filename;
    char *snapshot;
    char *base;
    char *snapshot_list;
    bool allow_rename;
    bool with_snapshots;
    char *delete_snapshot;
} TransferArgs;

#define FORMATS API_VALUES("raw+size", "qcow2+size", "vmdk+size", "tar+size", "btrfs", "zfs")
#define PARAM_VOLUME                                                                               \
    API_PARAM(TransferArgs, volume, API_STRING, .doc = "Volume id, STORAGE:VOLUME.")
#define PARAM_SNAPSHOT                                                                             \
    API_PARAM(TransferArgs, snapshot, API_STRING, .optional = true,                                \
              .doc = "Snapshot to export, as btrfs or zfs; by default a temporary one.")
#define PARAM_BASE                                                                                 \
    API_PARAM(TransferArgs, base, API_STRING, .optional = true,                                    \
              .doc = "Base snapshot that the receiver has, for an incremental stream.")
#define PARAM_SNAPSHOT_LIST                                                                        \
    API_PARAM(TransferArgs, snapshot_list, API_STRING, .optional = true, .max_length = 65536,      \
              API_NAME("snapshot-list"),                                                           \
              .doc = "Older snapshots to send first, as btrfs or zfs, oldest first: A,B. "         \
                     "Use the same list for export and import.")

#define PARAM_WITH_SNAPSHOTS                                                                       \
    API_PARAM(TransferArgs, with_snapshots, API_BOOLEAN, .optional = true,                         \
              API_NAME("with-snapshots"),                                                          \
              .doc = "Include the volume's snapshots; fail if the format cannot carry them.")

/* @older: (out) (transfer full): belongs to it */
static StorageTransfer
transfer_of(const TransferArgs *args, char ***older)
{
    *older = args->snapshot_list != NULL ? g_strsplit_set(args->snapshot_list, ",; ", -1) : NULL;
    return (StorageTransfer){ args->format, args->snapshot, args->base, args->with_snapshots,
                              (const char *const *)*older };
}

/* "-" is the stream that the command was started with. */
static int
open_file(const char *name, int standard, int flags, GError **error)
{
    int fd = strcmp(name, "-") == 0 ? fcntl(standard, F_DUPFD_CLOEXEC, 3)
                                    : open(name, flags | O_CLOEXEC, 0600);

    if (fd < 0) {
        q_set_error_errno(error, errno, "'%s'", name);
    }
    return fd;
}

static const ApiParam export_params[] = {
    PARAM_VOLUME,
    API_PARAM(TransferArgs, format, API_ENUM, FORMATS, .doc = "Stream format."),
    API_PARAM(TransferArgs, filename, API_STRING, .doc = "File, or - for standard output."),
    PARAM_SNAPSHOT,
    PARAM_BASE,
    PARAM_SNAPSHOT_LIST,
    PARAM_WITH_SNAPSHOTS,
    { 0 },
};

static JsonNode *
export_run(ApiCall *call, const void *data, GError **error)
{
    const TransferArgs *args = data;
    g_auto(GStrv) older = NULL;
    StorageTransfer transfer = transfer_of(args, &older);
    g_autoptr(StorageSet) set = api_read_storages(call, error);
    bool is_ours = strcmp(args->filename, "-") != 0;
    bool is_new = is_ours && access(args->filename, F_OK) != 0;
    int fd = set != NULL ? open_file(args->filename, STDOUT_FILENO, O_WRONLY | O_CREAT, error) : -1;
    struct stat stat;

    if (fd < 0) {
        return NULL;
    }
    /* A refusal leaves the file as it was; what is longer than the stream is cut afterwards. */
    bool ok = storage_export(set, args->volume, &transfer, fd, error);
    if (ok && is_ours && fstat(fd, &stat) == 0 && S_ISREG(stat.st_mode)
        && ftruncate(fd, lseek(fd, 0, SEEK_CUR)) != 0) {
        ok = q_set_error_errno(error, errno, "'%s'", args->filename);
    }
    if (!ok && is_new) {
        unlink(args->filename);
    }
    if (close(fd) != 0 && ok) {
        ok = q_set_error_errno(error, errno, "'%s'", args->filename);
    }
    return ok ? q_json_node_null() : NULL;
}

const ApiMethod api_storage_export = {
    .name = "pvesm_export",
    .doc = "Write a volume to a file or a pipe.",
    .params = export_params,
    .returns = API_NULL,
    .access = "root",
    .run = export_run,
};

/* ------------------------------------------------------------------ called by the sender */

/* Who waits for the stream prints where, and is called within half a minute. */
static int
accept_one(int listener, GError **error)
{
    enum { CALL_MS = 30000 };
    struct pollfd wait = { .fd = listener, .events = POLLIN };
    int fd = poll(&wait, 1, CALL_MS) == 1 ? accept4(listener, NULL, NULL, SOCK_CLOEXEC) : -1;

    if (fd < 0) {
        q_set_error(error, Q_ERROR_TIMEOUT, "no client connected within %d s", CALL_MS / 1000);
    }
    return fd;
}

static int
wait_unix(const char *path, GError **error)
{
    int listener = q_unix_listen(path);

    if (listener < 0) {
        q_set_error_errno(error, errno, "'%s'", path);
        return -1;
    }
    printf("ready\n");
    fflush(stdout);
    int fd = accept_one(listener, error);
    unlink(path);
    close(listener);
    return fd;
}

/* Returns: a socket that listens on the first free transfer port, or -1 with errno set */
static int
listen_tcp(const struct addrinfo *address, int *port)
{
    in_port_t *field = address->ai_family == AF_INET
                           ? &((struct sockaddr_in *)address->ai_addr)->sin_port
                           : &((struct sockaddr_in6 *)address->ai_addr)->sin6_port;

    for (*port = Q_TCP_TRANSFER_FIRST;; (*port)++) {
        int listener = socket(address->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);

        *field = htons((in_port_t)*port);
        if (listener < 0
            || (setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &(int){ 1 }, sizeof(int)) == 0
                && bind(listener, address->ai_addr, address->ai_addrlen) == 0
                && listen(listener, 1) == 0)) {
            return listener;
        }
        int reason = errno;
        close(listener);
        errno = reason;
        if (reason != EADDRINUSE || *port == Q_TCP_TRANSFER_LAST) {
            return -1;
        }
    }
}

static int
wait_tcp(const char *text, GError **error)
{
    struct addrinfo hints = { .ai_flags = AI_NUMERICHOST | AI_PASSIVE, .ai_socktype = SOCK_STREAM };
    struct addrinfo *found = NULL;
    int fd = -1, port = 0;

    if (getaddrinfo(text, NULL, &hints, &found) != 0) {
        q_set_error(error, Q_ERROR_INVALID, "'%s' is not an address of this node", text);
        return -1;
    }
    int listener = listen_tcp(found, &port);
    if (listener < 0) {
        q_set_error_errno(error, errno, "cannot listen on '%s' on a port from %d to %d", text,
                          Q_TCP_TRANSFER_FIRST, Q_TCP_TRANSFER_LAST);
    } else {
        printf("%s\n%d\n", text, port);
        fflush(stdout);
        fd = accept_one(listener, error);
        close(listener);
    }
    freeaddrinfo(found);
    return fd;
}

static int
open_source(const char *name, GError **error)
{
    return g_str_has_prefix(name, "tcp://")    ? wait_tcp(name + strlen("tcp://"), error)
           : g_str_has_prefix(name, "unix://") ? wait_unix(name + strlen("unix://"), error)
                                               : open_file(name, STDIN_FILENO, O_RDONLY, error);
}

static const ApiParam import_params[] = {
    PARAM_VOLUME,
    API_PARAM(TransferArgs, format, API_ENUM, FORMATS, .doc = "Stream format."),
    API_PARAM(TransferArgs, filename, API_STRING,
              .doc = "File, - for standard input, or tcp://ADDRESS or unix://PATH to listen on."),
    PARAM_SNAPSHOT,
    PARAM_BASE,
    PARAM_SNAPSHOT_LIST,
    PARAM_WITH_SNAPSHOTS,
    API_PARAM(TransferArgs, allow_rename, API_BOOLEAN, .optional = true, API_NAME("allow-rename"),
              .doc = "Choose another name if the volume exists."),
    API_PARAM(TransferArgs, delete_snapshot, API_STRING, .optional = true,
              API_NAME("delete-snapshot"), .doc = "Snapshot to delete after the import."),
    { 0 },
};

static JsonNode *
import_run(ApiCall *call, const void *data, GError **error)
{
    const TransferArgs *args = data;
    g_auto(GStrv) older = NULL;
    StorageTransfer transfer = transfer_of(args, &older);
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(StorageSet) set = cfs != NULL ? storage_set_read(cfs, error) : NULL;
    int fd = set != NULL ? open_source(args->filename, error) : -1;

    if (fd < 0) {
        return NULL;
    }
    g_autofree char *made =
        storage_import(set, cfs, args->volume, &transfer, args->allow_rename, fd, error);
    close(fd);
    if (made == NULL
        || (args->delete_snapshot != NULL
            && !storage_snapshot_remove(set, made, args->delete_snapshot, error))) {
        return NULL;
    }
    return q_json_node_string(made);
}

const ApiMethod api_storage_import = {
    .name = "pvesm_import",
    .doc = "Import a volume from a file or a pipe.",
    .params = import_params,
    .returns = API_STRING,
    .access = "root",
    .needs_quorum = true,
    .run = import_run,
};

static JsonNode *
version_run(ApiCall *call, const void *data, GError **error)
{
    JsonObject *answer = json_object_new();

    json_object_set_int_member(answer, "apiver", 15);
    json_object_set_int_member(answer, "apiage", 6);
    return q_json_node_object(answer);
}

const ApiMethod api_storage_api_version = {
    .name = "pvesm_apiinfo",
    .doc = "Version of the storage API.",
    .returns = API_OBJECT,
    .access = "root",
    .run = version_run,
};

/* ------------------------------------------------------------------ a backup's configuration */

static const ApiParam extract_params[] = { PARAM_VOLUME, { 0 } };

static JsonNode *
extract_run(ApiCall *call, const void *data, GError **error)
{
    const TransferArgs *args = data;
    g_autoptr(StorageSet) set = api_read_storages(call, error);
    g_autofree char *config = set != NULL ? backup_archive_config(set, args->volume, error) : NULL;

    return config != NULL ? q_json_node_string(config) : NULL;
}

const ApiMethod api_storage_extract_config = {
    .name = "pvesm_extractconfig",
    .doc = "Show the VM's configuration that a backup holds.",
    .params = extract_params,
    .returns = API_STRING,
    .access = "root",
    .run = extract_run,
};
