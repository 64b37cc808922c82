#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "access/core/trail.h"
#include "api/cluster/options.h"
#include "api/files.h"
#include "api/index.h"
#include "api/storage/storage_priv.h"
#include "guest/volume/release.h"
#include "storage/core/storage_cfg.h"
#include "storage/core/volume_id.h"
#include "storage/upload.h"
#include "storage/volume/allocate.h"
#include "storage/volume/volume.h"
#include "sys/process.h"
#include "sys/space.h"

/* Copies and downloads. */

typedef struct {
    char *node;
    char *storage;
} IndexArgs;

static const ApiParam index_params[] = {
    API_PARAM(IndexArgs, node, API_NODE, .doc = "Name of the node."),
    API_PARAM(IndexArgs, storage, API_STORAGE, .doc = "Storage."),
    { 0 },
};

const ApiMethod api_storage_parts = {
    API_INDEX("/nodes/{node}/storage/{storage}", api_index_subdirs),
    .doc = "Directory index of a storage.",
    .params = index_params,
    .access = "any(/storage/{storage}, Datastore.Audit, Datastore.AllocateSpace)",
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
    API_PARAM(CopyArgs, target, API_STRING,
              .doc = "New volume, [STORAGE:]VOLUME. Without a storage it is that of the source."),
    API_PARAM(CopyArgs, target_node, API_NODE, .optional = true,
              .doc = "Node that is to have the copy. Another node needs a shared target storage."),
    { 0 },
};

/* (transfer full): the target as a volume ID. @source: a volume ID */
static char *
target_volid(const CopyArgs *args, const char *source)
{
    return strchr(args->target, ':') != NULL
               ? g_strdup(args->target)
               : g_strdup_printf("%.*s:%s", (int)strcspn(source, ":"), source, args->target);
}

static bool
check_target_node(ApiCall *call, const char *node, const char *target, GError **error)
{
    if (node == NULL || strcmp(node, call->node) == 0) {
        return true;
    }
    g_autoptr(StorageSet) set = api_read_storages(call, error);
    g_autofree char *id = g_strndup(target, strcspn(target, ":"));
    const QSection *section = set != NULL ? storage_set_section(set, id, error) : NULL;

    return section != NULL
           && ((storage_section_is_shared(section) && storage_section_is_on(section, node))
               || api_blame(error, "target_node",
                            "storage '%s' is not shared with node '%s'; to move a VM's local "
                            "disks: qm migrate VMID %s --with-local-disks",
                            id, node, node));
}

static bool
copy_prepare(ApiCall *call, const void *data, GError **error)
{
    const CopyArgs *args = data;
    g_autofree char *volid = api_storage_volid(args->storage, args->volume, error);
    g_autofree char *target = volid != NULL ? target_volid(args, volid) : NULL;

    if (volid == NULL || !api_storage_may(call, volid, "Datastore.Allocate", error)
        || !api_storage_may(call, target, "Datastore.AllocateSpace", error)
        || !check_target_node(call, args->target_node, target, error)) {
        return false;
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
        api_blame(error, "target", "'%s' is not a valid name for a VM's disk image", target);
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
    g_autofree char *target = stat != NULL ? target_volid(args, volid) : NULL;
    g_autofree char *made =
        stat != NULL ? make_target(set, cfs, target, stat->size_bytes, error) : NULL;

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
    .doc = "Copy a disk image that no running VM uses.",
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

#define PARAM_URL                                                                                  \
    API_PARAM(DownloadArgs, url, API_STRING, .pattern = "https?://[^\\s\"\\\\]+",                  \
              .doc = "URL of the file.")
#define PARAM_VERIFY                                                                               \
    API_PARAM(DownloadArgs, verify_certificates, API_BOOLEAN, .optional = true, .def = "1",        \
              API_NAME("verify-certificates"), .doc = "Check the server's certificate.")
#define MAY_REACH_NETWORK                                                                          \
    "or(perm(/, Sys.Audit, Sys.Modify), perm(/nodes/{node}, Sys.AccessNetwork))"

static const ApiParam download_params[] = {
    API_PARAM(DownloadArgs, node, API_NODE, .doc = "Node that downloads."),
    API_PARAM(DownloadArgs, storage, API_STORAGE, .doc = "Storage."),
    PARAM_URL,
    API_PARAM(DownloadArgs, content, API_ENUM, API_VALUES("iso", "vztmpl", "import"),
              .doc = "Content type."),
    API_PARAM(DownloadArgs, filename, API_STRING, .max_length = 255,
              .doc = "File name on the storage."),
    API_PARAM(DownloadArgs, checksum, API_STRING, .optional = true, .doc = "Expected checksum."),
    API_PARAM(DownloadArgs, checksum_algorithm, API_ENUM, .optional = true,
              API_NAME("checksum-algorithm"),
              API_VALUES("md5", "sha1", "sha224", "sha256", "sha384", "sha512"),
              .doc = "Checksum algorithm."),
    API_PARAM(DownloadArgs, compression, API_ENUM, .optional = true,
              API_VALUES("gz", "lzo", "zst", "bz2"), .doc = "Unpack an ISO image after download."),
    PARAM_VERIFY,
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

/* The address goes by standard input: it may hold a password, and everybody reads command lines.
 * @extra: more lines of curl's configuration. @path: (nullable): the file that it writes.
 * @out: (out) (optional): without @path */
static bool
run_curl(ApiCall *call, const DownloadArgs *args, const char *extra, QRunOptions options,
         const char *path, char **out, GError **error)
{
    g_autofree char *proxy = proxy_line(call, error);
    if (proxy == NULL) {
        return false;
    }
    g_autofree char *config = g_strdup_printf("url = \"%s\"\ngloboff\n%s%s%s", args->url, extra,
                                              proxy, args->verify_certificates ? "" : "insecure\n");
    const char *const argv[] = { "curl",       "-K",           "-",
                                 "--location", "--proto",      "=http,https",
                                 "--silent",   "--show-error", NULL };
    g_autoptr(GError) why = NULL;

    options.input = config;
    if (path != NULL ? q_space_run(argv, &options, path, 0, &why)
                     : q_run_ok(argv, &options, out, &why)) {
        return true;
    }
    /* curl repeats an address that it cannot read, and others read the log of a task. */
    g_autofree char *said = trail_shown(why->message, TRAIL_TEXT_BYTES);
    return q_set_error(error, why->code, "%s", said);
}

static bool
fetch(ApiCall *call, const DownloadArgs *args, const char *path, GError **error)
{
    g_autofree char *extra = g_strdup_printf("output = \"%s\"\nfail\n", path);
    Download download = { call, path, 0 };

    return run_curl(call, args, extra, (QRunOptions){ .tick = on_tick, .data = &download }, path,
                    NULL, error);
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
            bool ok = rename(path, packed) == 0 && q_space_run(argv, NULL, path, 0, error);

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
                         "checksum and checksum-algorithm must be given together");
    }
    return args->compression == NULL || strcmp(args->content, "iso") == 0
           || api_blame(error, "compression", "only ISO images are unpacked");
}

static JsonNode *
download_run(ApiCall *call, const void *data, GError **error)
{
    const DownloadArgs *args = data;
    StorageUpload upload = upload_of(args);
    g_autoptr(StorageSet) set = api_read_storages(call, error);
    if (set != NULL && storage_upload_is_there(set, &upload)) {
        api_log(call, "'%s' already exists, with that checksum", args->filename);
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
    .access = "and(perm(/storage/{storage}, Datastore.AllocateTemplate), " MAY_REACH_NETWORK ")",
    .on_node = "node",
    .as_root = true,
    .prepare = download_prepare,
    .run = download_run,
};

/* ------------------------------------------------------------------ metadata of a URL */

/* (transfer full): the first group of @pattern that matches in @text, ignoring case; else "" */
static char *
find_group(const char *pattern, const char *text)
{
    g_autoptr(GRegex) regex = g_regex_new(pattern, G_REGEX_CASELESS | G_REGEX_MULTILINE, 0, NULL);
    g_autoptr(GMatchInfo) match = NULL;
    char *group = g_regex_match(regex, text, 0, &match) ? g_match_info_fetch(match, 1) : NULL;

    return group != NULL ? g_strstrip(group) : g_strdup("");
}

static char *
file_name_of(const char *head, const char *url)
{
    g_autofree char *disposition = find_group("^Content-Disposition:(.*)", head);
    g_autofree char *encoded =
        find_group("\\bfilename\\*\\s*=\\s*UTF-8'[^']*'([^;]+)", disposition);
    g_autofree char *name = g_uri_unescape_string(encoded, NULL);

    if (name == NULL || *name == '\0') {
        g_free(name);
        name = find_group("\\bfilename\\s*=\\s*(?|\"([^\"]*)\"|([^;]+))", disposition);
    }
    if (*name == '\0') {
        return find_group("^https?://[^?#]*/([^/?#]*)(?:[?#].*)?$", url);
    }
    /* Clients use the name as a path. */
    g_strdelimit(name, "\\", '/');
    return g_utf8_make_valid(strrchr(name, '/') != NULL ? strrchr(name, '/') + 1 : name, -1);
}

static JsonNode *
metadata_run(ApiCall *call, const void *data, GError **error)
{
    enum { KILL_MS = 12000 }; /* curl stops by itself after max-time */
    const DownloadArgs *args = data;
    g_autofree char *out = NULL;

    if (!run_curl(call, args, "head\nmax-time = 10\n", (QRunOptions){ .timeout_ms = KILL_MS }, NULL,
                  &out, error)) {
        return NULL;
    }
    /* Each redirect, and a proxy's response, comes first with a head of its own. */
    g_autofree char *heads = g_utf8_make_valid(out, -1);
    const char *last = g_strrstr(heads, "\nHTTP/");
    const char *head = last != NULL ? last + 1 : heads;
    g_autofree char *status = find_group("\\AHTTP/\\S+ (.*)", head);
    if (!g_str_has_prefix(status, "200")) {
        g_autofree char *shown = trail_shown(status, TRAIL_TEXT_BYTES);
        q_set_error(error, Q_ERROR_IO, "invalid server response: '%s'", shown);
        return NULL;
    }
    g_autofree char *name = file_name_of(head, args->url);
    g_autofree char *type = find_group("^Content-Type:([^;\\n]*)", head);
    g_autofree char *length = find_group("^Content-Length: *(\\d{1,18})\\s*$", head);
    JsonObject *answer = json_object_new();
    if (*name != '\0' && strcmp(name, ".") != 0 && strcmp(name, "..") != 0) {
        json_object_set_string_member(answer, "filename", name);
    }
    if (*type != '\0') {
        json_object_set_string_member(answer, "mimetype", type);
    }
    if (g_ascii_strtoll(length, NULL, 10) > 0) {
        json_object_set_int_member(answer, "size", g_ascii_strtoll(length, NULL, 10));
    }
    return q_json_node_object(answer);
}

static const ApiParam metadata_params[] = {
    API_PARAM(DownloadArgs, node, API_NODE, .doc = "Node that sends the request."),
    PARAM_URL,
    PARAM_VERIFY,
    { 0 },
};

static const ApiColumn metadata_columns[] = {
    { "filename", API_STRING, .optional = true, .doc = "From Content-Disposition, else the URL." },
    { "size", API_INTEGER, .optional = true, .renderer = "bytes", .doc = "From Content-Length." },
    { "mimetype", API_STRING, .optional = true, .doc = "From Content-Type." },
    { 0 },
};

const ApiMethod api_storage_url_metadata = {
    .verb = API_GET,
    .path = "/nodes/{node}/query-url-metadata",
    .doc = "Name, size and type of the file at a URL, from a HEAD request.",
    .params = metadata_params,
    .returns = API_OBJECT,
    .columns = metadata_columns,
    .access = MAY_REACH_NETWORK,
    .on_node = "node",
    .as_root = true,
    .run = metadata_run,
};
