#include <string.h>
#include <unistd.h>
#include "api/files.h"
#include "api/storage/methods.h"
#include "storage/upload.h"

/*
 * Uploads: the server writes what comes into a hidden file beside where it will be, so that taking
 * it over is a rename and no copy, then calls the task with `tmpfilename`.
 */

typedef struct {
    char *node, *storage, *content, *filename, *tmpfilename, *checksum, *checksum_algorithm;
} UploadArgs;

#define PARAMS_TARGET                                                                              \
    API_PARAM(UploadArgs, node, API_NODE, .doc = "Node to upload to."),                            \
        API_PARAM(UploadArgs, storage, API_STORAGE, .doc = "Storage."),                            \
        API_PARAM(UploadArgs, content, API_ENUM, API_VALUES("iso", "vztmpl", "import"),            \
                  .doc = "Content type."),                                                         \
        API_PARAM(UploadArgs, filename, API_STRING, .max_length = 255,                             \
                  .doc = "File name on the storage.")

static StorageUpload
upload_of(const UploadArgs *args)
{
    return (StorageUpload){ .storage = args->storage,
                            .content = args->content,
                            .filename = args->filename,
                            .algorithm = args->checksum_algorithm,
                            .checksum = args->checksum,
                            .overwrite = true };
}

/* ------------------------------------------------------------------ before anything is read */

/* (transfer full): a hidden file that does not exist yet */
static char *
new_target(ApiCall *call, const UploadArgs *args, GError **error)
{
    g_autoptr(StorageSet) set = api_read_storages(call, error);
    StorageUpload upload = upload_of(args);
    g_autoptr(GError) why = NULL;
    char *path = set != NULL ? storage_upload_begin(set, &upload, &why) : NULL;

    if (why != NULL && why->code == Q_ERROR_INVALID) {
        api_blame(error, q_error_has_reason(why, Q_REASON_CONTENT_TYPE) ? "content" : "filename",
                  "%s", why->message);
    } else if (why != NULL) {
        g_propagate_error(error, g_steal_pointer(&why));
    }
    return path;
}

static JsonNode *
target_run(ApiCall *call, const void *data, GError **error)
{
    g_autofree char *path = new_target(call, data, error);

    return path != NULL ? q_json_node_string(path) : NULL;
}

static const ApiParam target_params[] = { PARAMS_TARGET, { 0 } };

const ApiMethod api_storage_upload_target = {
    .name = "storage_upload_target",
    .doc = "Where an upload is written to.",
    .params = target_params,
    .returns = API_STRING,
    .access = "perm(/storage/{storage}, Datastore.AllocateTemplate)",
    .run = target_run,
};

/* ------------------------------------------------------------------ when all has come */

/* Only a file that target_run() has named can be meant: of that folder, with that mark. */
static bool
upload_prepare(ApiCall *call, const void *data, GError **error)
{
    const UploadArgs *args = data;
    g_autofree char *other = new_target(call, args, error);

    if (other == NULL) {
        return false;
    }
    size_t length = strrchr(other, '/') + 1 + strlen(STORAGE_UPLOAD_MARK) - other;
    if (args->tmpfilename == NULL || strncmp(args->tmpfilename, other, length) != 0
        || strchr(args->tmpfilename + length, '/') != NULL) {
        return api_blame(error, "filename", "the file itself is missing: send multipart/form-data");
    }
    return true;
}

static JsonNode *
upload_run(ApiCall *call, const void *data, GError **error)
{
    const UploadArgs *args = data;
    StorageUpload upload = upload_of(args);
    g_autoptr(StorageSet) set = api_read_storages(call, error);

    if (set == NULL) {
        unlink(args->tmpfilename);
        return NULL;
    }
    g_autofree char *volid = storage_upload_finish(set, &upload, args->tmpfilename, error);
    if (volid == NULL) {
        return NULL;
    }
    api_log(call, "finished: %s", volid);
    return q_json_node_null();
}

static const ApiParam upload_params[] = {
    PARAMS_TARGET,
    API_PARAM(UploadArgs, checksum, API_STRING, .optional = true, .requires = "checksum-algorithm",
              .doc = "Expected checksum."),
    API_PARAM(UploadArgs, checksum_algorithm, API_ENUM, API_NAME("checksum-algorithm"),
              .optional = true, .requires = "checksum",
              API_VALUES("md5", "sha1", "sha224", "sha256", "sha384", "sha512"),
              .doc = "Checksum algorithm."),
    API_PARAM(UploadArgs, tmpfilename, API_STRING, .optional = true,
              .doc = "Temporary file of the upload; set by the server only."),
    { 0 },
};

const ApiMethod api_storage_upload = {
    .verb = API_POST,
    .path = "/nodes/{node}/storage/{storage}/upload",
    .doc = "Upload a template or an ISO image.",
    .params = upload_params,
    .returns = API_UPID,
    .access = "perm(/storage/{storage}, Datastore.AllocateTemplate)",
    .as_root = true,
    .task = "imgcopy",
    .task_id = "storage",
    .prepare = upload_prepare,
    .run = upload_run,
};
