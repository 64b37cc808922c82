#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "access/core/trail.h"
#include "api/cluster/options.h"
#include "api/index.h"
#include "api/storage/storage_priv.h"
#include "guest/release.h"
#include "storage/core/volume_id.h"
#include "storage/upload.h"
#include "storage/volume.h"
#include "sys/process.h"

/* Copies and downloads. */

typedef struct {
    char *node;
    char *storage;
} IndexArgs;

static const ApiParam index_params[] = {
    API_PARAM(IndexArgs, node, API_NODE, .doc = "Node that is asked."),
    API_PARAM(IndexArgs, storage, API_STORAGE, .doc = "Storage."),
    { 0 },
};

static const ApiColumn parts_columns[] = {
    { "subdir", API_STRING, .doc = "What can be asked of it." },
    { 0 },
};

const ApiMethod api_storage_parts = {
    .verb = API_GET,
    .path = "/nodes/{node}/storage/{storage}",
    .doc = "What can be asked of a storage.",
    .params = index_params,
    .returns = API_ROWS,
    .columns = parts_columns,
    .access = "any(/storage/{storage}, Datastore.Audit, Datastore.AllocateSpace)",
    .run = api_index_run,
};

/* ------------------------------------------------------------------ copies */

typedef struct {
    char *node;
    char *storage;
    char *volume;
    char *target;
    char *target_node;
} CopyArgs;

static const ApiParam copy_params[] = {
    API_PARAM(CopyArgs, node, API_NODE, .doc = "Node on which it is copied."),
    API_PARAM(CopyArgs, storage, API_STORAGE, .optional = true,
              .doc = "Storage, if the volume names none."),
    API_PARAM(CopyArgs, volume, API_STRING, .doc = "Disk image, STORAGE:VOLUME."),
    API_PARAM(CopyArgs, target, API_STRING, .doc = "Its copy, STORAGE:VOLUME; must not exist."),
    API_PARAM(CopyArgs, target_node, API_NODE, .optional = true, .doc = "This node."),
    { 0 },
};

static bool
copy_prepare(ApiCall *call, const void *data, GError **error)
{
    const CopyArgs *args = data;
    g_autofree char *volid = api_storage_volid(args->storage, args->volume, error);

    if (volid == NULL || !api_storage_may(call, volid, "Datastore.Allocate", error)
        || !api_storage_may(call, args->target, "Datastore.AllocateSpace", error)) {
        return false;
    }
    if (args->target_node != NULL && strcmp(args->target_node, call->node) != 0) {
        return api_blame(error, "target_node",
                         "volumes are copied on one node; a guest's disks move with it: qm migrate "
                         "VMID %s --with-local-disks",
                         args->target_node);
    }
    g_autoptr(VolumeId) id = volume_id_parse(volid, NULL);
    api_set_task(call, NULL, volume_id_storage(id));
    return true;
}

static bool
say_progress(uint64_t done, uint64_t all, gpointer data)
{
    api_log(data, "copied %" G_GUINT64_FORMAT " of %" G_GUINT64_FORMAT " MiB", done >> 20,
            all >> 20);
    return true;
}

/* "nas:101/vm-101-disk-0.qcow2" -> its owner, format and the name that storage_alloc() takes */
static char *
make_target(StorageSet *set, CfsClient *cfs, const char *target, uint64_t size_bytes,
            GError **error)
{
    g_autoptr(VolumeId) id = volume_id_parse(target, error);
    g_autofree char *format = NULL, *content = NULL;
    uint32_t vmid = 0;
    g_autofree char *path =
        id != NULL ? storage_path(set, target, &format, &vmid, &content, error) : NULL;

    if (path == NULL) {
        return NULL;
    }
    if (strcmp(content, "images") != 0 || vmid == 0) {
        api_blame(error, "target", "'%s' is no name of a guest's disk image", target);
        return NULL;
    }
    g_autofree char *name = g_path_get_basename(volume_id_name(id));
    return storage_alloc(set, cfs, volume_id_storage(id), vmid, name, format, size_bytes, error);
}

static JsonNode *
copy_run(ApiCall *call, const void *data, GError **error)
{
    const CopyArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autofree char *volid =
        cfs != NULL ? api_storage_volid(args->storage, args->volume, error) : NULL;
    g_autoptr(StorageSet) set = volid != NULL ? storage_set_read(cfs, error) : NULL;
    g_autoptr(StorageVolume) stat = set != NULL ? storage_volume_stat(set, volid, error) : NULL;
    g_autofree char *made =
        stat != NULL ? make_target(set, cfs, args->target, stat->size_bytes, error) : NULL;

    if (made == NULL) {
        return NULL;
    }
    if (!storage_copy(set, volid, NULL, made, 0, say_progress, call, error)) {
        g_autoptr(GError) undo = NULL;

        if (!guest_free_volume(set, cfs, 0, made, &undo)) {
            api_warn(call, "'%s' stays behind: %s", made, undo->message);
        }
        return NULL;
    }
    api_log(call, "copied '%s' to '%s'", volid, made);
    return q_json_node_null();
}

const ApiMethod api_storage_copy = {
    .verb = API_POST,
    .path = "/nodes/{node}/storage/{storage}/content/{volume}",
    .doc = "Copy a disk image that no running guest uses.",
    .params = copy_params,
    .returns = API_UPID,
    .task = "imgcopy",
    .access = "root",
    .on_node = "node",
    .as_root = true,
    .needs_quorum = true,
    .prepare = copy_prepare,
    .run = copy_run,
};

/* ------------------------------------------------------------------ downloads */

typedef struct {
    char *node;
    char *storage;
    char *url;
    char *content;
    char *filename;
    char *checksum;
    char *checksum_algorithm;
    char *compression;
    bool verify_certificates;
} DownloadArgs;

static const ApiParam download_params[] = {
    API_PARAM(DownloadArgs, node, API_NODE, .doc = "Node that downloads."),
    API_PARAM(DownloadArgs, storage, API_STORAGE, .doc = "Storage."),
    API_PARAM(DownloadArgs, url, API_STRING, .pattern = "https?://[^\\s\"\\\\]+",
              .doc = "Where the file is."),
    API_PARAM(DownloadArgs, content, API_ENUM, API_VALUES("iso", "vztmpl", "import"),
              .doc = "What it is."),
    API_PARAM(DownloadArgs, filename, API_STRING, .max_length = 255, .doc = "Name that it gets."),
    API_PARAM(DownloadArgs, checksum, API_STRING, .optional = true, .doc = "What it must have."),
    API_PARAM(DownloadArgs, checksum_algorithm, API_ENUM, .optional = true,
              API_NAME("checksum-algorithm"),
              API_VALUES("md5", "sha1", "sha224", "sha256", "sha384", "sha512"),
              .doc = "Kind of the checksum."),
    API_PARAM(DownloadArgs, compression, API_ENUM, .optional = true,
              API_VALUES("gz", "lzo", "zst", "bz2"), .doc = "Unpack an ISO image after download."),
    API_PARAM(DownloadArgs, verify_certificates, API_BOOLEAN, .optional = true, .def = "1",
              API_NAME("verify-certificates"), .doc = "Check the server's certificate."),
    { 0 },
};

static StorageUpload
upload_of(const DownloadArgs *args)
{
    return (StorageUpload){ .storage = args->storage,
                            .content = args->content,
                            .filename = args->filename,
                            .algorithm = args->checksum_algorithm,
                            .checksum = args->checksum };
}

typedef struct {
    ApiCall *call;
    const char *path;
    int seconds;
} Download;

static bool
on_tick(const char *out, gpointer data)
{
    enum { SAY_EVERY_S = 5 };
    Download *download = data;
    struct stat info;

    if (++download->seconds % SAY_EVERY_S == 0 && stat(download->path, &info) == 0) {
        api_log(download->call, "%" G_GINT64_FORMAT " MiB so far", (int64_t)info.st_size >> 20);
    }
    return true;
}

/* (transfer full): `http_proxy` of datacenter.cfg for curl's configuration; "" if there is none */
static char *
proxy_line(ApiCall *call, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(JsonObject) options = cfs != NULL ? datacenter_read(cfs, error) : NULL;

    if (options == NULL) {
        return NULL;
    }
    g_autofree char *proxy =
        g_uri_escape_string(q_json_string(options, "http_proxy", ""), ":/@%[]", FALSE);
    return *proxy != '\0' ? g_strdup_printf("proxy = \"%s\"\n", proxy) : g_strdup("");
}

/* The address goes by standard input: it may hold a password, and everybody reads command lines. */
static bool
fetch(ApiCall *call, const DownloadArgs *args, const char *path, GError **error)
{
    g_autofree char *proxy = proxy_line(call, error);
    if (proxy == NULL) {
        return false;
    }
    g_autofree char *config =
        g_strdup_printf("url = \"%s\"\ngloboff\noutput = \"%s\"\n%s%s", args->url, path, proxy,
                        args->verify_certificates ? "" : "insecure\n");
    const char *const argv[] = { "curl",    "-K",          "-",        "--fail",       "--location",
                                 "--proto", "=http,https", "--silent", "--show-error", NULL };
    Download download = { call, path, 0 };
    g_autoptr(GError) why = NULL;

    if (q_run_ok(argv, &(QRunOptions){ .input = config, .tick = on_tick, .data = &download }, NULL,
                 &why)) {
        return true;
    }
    /* curl repeats an address that it cannot read, and others read the log of a task. */
    g_autofree char *said = trail_shown(why->message, TRAIL_TEXT_BYTES);
    return q_set_error(error, why->code, "%s", said);
}

/* The tools take these endings off the name and leave the rest. */
static bool
decompress(const char *kind, const char *path, GError **error)
{
    static const struct {
        const char *kind, *program;
    } programs[] = { { "gz", "gzip" }, { "lzo", "lzop" }, { "zst", "zstd" }, { "bz2", "bzip2" } };
    g_autofree char *packed = g_strconcat(path, ".", kind, NULL);

    for (size_t i = 0; i < G_N_ELEMENTS(programs); i++) {
        const char *const argv[] = { programs[i].program, "-d", "-f", "-q", packed, NULL };

        if (strcmp(programs[i].kind, kind) == 0) {
            bool ok = rename(path, packed) == 0 && q_run_ok(argv, NULL, NULL, error);

            unlink(packed); /* zstd keeps it */
            return ok;
        }
    }
    return q_set_error(error, Q_ERROR_INVALID, "compression '%s' is not known", kind);
}

/* A checksum that is published beside a packed file is of that file, else of what is in it. */
static bool
unpack(const char *kind, const char *path, StorageUpload *upload, GError **error)
{
    if (kind == NULL) {
        return true;
    }
    if (storage_upload_check_sum(upload, path, NULL)) {
        upload->checksum = NULL;
    }
    return decompress(kind, path, error);
}

static bool
download_prepare(ApiCall *call, const void *data, GError **error)
{
    const DownloadArgs *args = data;

    if ((args->checksum == NULL) != (args->checksum_algorithm == NULL)) {
        return api_blame(error, args->checksum == NULL ? "checksum" : "checksum-algorithm",
                         "checksum and checksum-algorithm belong together");
    }
    return args->compression == NULL || strcmp(args->content, "iso") == 0
           || api_blame(error, "compression", "only ISO images are unpacked");
}

static JsonNode *
download_run(ApiCall *call, const void *data, GError **error)
{
    const DownloadArgs *args = data;
    StorageUpload upload = upload_of(args);
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(StorageSet) set = cfs != NULL ? storage_set_read(cfs, error) : NULL;
    if (set != NULL && storage_upload_is_there(set, &upload)) {
        api_log(call, "'%s' is there already, with that checksum", args->filename);
        return q_json_node_null();
    }
    g_autofree char *path = set != NULL ? storage_upload_begin(set, &upload, error) : NULL;

    if (path == NULL) {
        return NULL;
    }
    api_log(call, "downloading %s", args->filename);
    if (!fetch(call, args, path, error) || !unpack(args->compression, path, &upload, error)) {
        unlink(path);
        return NULL;
    }
    g_autofree char *volid = storage_upload_finish(set, &upload, path, error);
    if (volid == NULL) {
        return NULL;
    }
    api_log(call, "download of '%s' finished", volid);
    return q_json_node_null();
}

const ApiMethod api_storage_download = {
    .verb = API_POST,
    .path = "/nodes/{node}/storage/{storage}/download-url",
    .doc = "Download an ISO image, a container template or a disk image.",
    .params = download_params,
    .returns = API_UPID,
    .task = "download",
    .task_id = "storage",
    .access = "and(perm(/storage/{storage}, Datastore.AllocateTemplate), "
              "or(perm(/, Sys.Audit, Sys.Modify), perm(/nodes/{node}, Sys.AccessNetwork)))",
    .on_node = "node",
    .as_root = true,
    .prepare = download_prepare,
    .run = download_run,
};
