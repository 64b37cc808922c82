#include "api/qemu/appliance.h"
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include "api/files.h"
#include "api/qemu/qemu_priv.h"
#include "base/text_encoding.h"
#include "guest/core/ovf.h"
#include "guest/device/efi_keys.h"
#include "ops/vm/create.h"
#include "storage/files/image.h"
#include "storage/files/open.h"
#include "storage/plugins/plugin.h"
#include "sys/file.h"
#include "sys/process.h"
#include "sys/space.h"
#include "sys/stop.h"

enum { MANIFEST_MAX_BYTES = 4 * 1024 * 1024 };

typedef struct {
    uint32_t vmid;
    char *source, *storage, *format;
    bool dryrun;
    GHashTable *keys; /* of `qm import` only */
    char **delete;
} ImportArgs;

/* ------------------------------------------------------------------ the source */

typedef struct {
    char *path; /* of the manifest or the archive */
    char *root; /* (nullable): of its storage, if that is untrusted (storage/files/open.h) */
    StoragePin source;
    GArray *pins; /* (nullable): StoragePin, of the disks beside a manifest */
    bool is_archive;
    OvfMachine *machine;
    GPtrArray *images; /* char *: the path of each of the machine's disks */
    char *unpacked;    /* (nullable): a temporary directory that holds @images */
} Appliance;

static void
appliance_clear(Appliance *appliance)
{
    for (guint i = 0; appliance->unpacked != NULL && i < appliance->images->len; i++) {
        unlink(appliance->images->pdata[i]);
    }
    if (appliance->unpacked != NULL) {
        rmdir(appliance->unpacked);
    }
    g_free(appliance->path);
    g_free(appliance->root);
    storage_pin_clear(&appliance->source);
    g_clear_pointer(&appliance->pins, g_array_unref);
    g_free(appliance->unpacked);
    ovf_machine_free(appliance->machine);
    g_ptr_array_unref(appliance->images);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Appliance, appliance_clear)

/* (transfer full): the absolute path of a file, or of a volume such as "local:import/web.ova" */
static char *
find_source(ApiCall *call, const char *source, char **root, GError **error)
{
    g_autoptr(StorageSet) set = api_read_storages(call, error);

    if (set != NULL && (source[0] == '/' || strchr(source, ':') == NULL)) {
        g_autofree char *absolute = g_canonicalize_filename(source, NULL);

        return storage_locate_path(absolute, root);
    }
    g_autofree char *id = g_strndup(source, strcspn(source, ":"));
    Storage *storage = set != NULL ? storage_get(set, id, error) : NULL;

    *root = storage != NULL ? storage_untrusted_root(storage_section(storage)) : NULL;
    return storage != NULL && storage_activate(storage, error)
               ? storage_path(set, source, NULL, NULL, NULL, error)
               : NULL;
}

static bool
read_manifest(Appliance *appliance, GError **error)
{
    const char *const extract[] = { "tar",         "-xOf",           appliance->source.path,
                                    "--wildcards", "--occurrence=1", "*.ovf",
                                    NULL };
    g_autofree char *text = NULL;

    if (!appliance->is_archive) {
        text = q_file_read(appliance->source.path, MANIFEST_MAX_BYTES, NULL, error);
    } else if (!q_run_ok(extract, NULL, &text, error)) {
        return false;
    }
    g_autofree char *plain =
        text != NULL ? q_text_decode(appliance->source.path, text, strlen(text), error) : NULL;
    appliance->machine = plain != NULL ? ovf_parse(plain, error) : NULL;
    return appliance->machine != NULL;
}

/* Through standard output, so that the archive cannot create links or choose paths. */
static bool
unpack_disk(Appliance *appliance, const OvfDisk *disk, GError **error)
{
    const char *const argv[] = { "tar",      "-xOf", appliance->source.path, "--occurrence=1", "--",
                                 disk->file, NULL };

    if (appliance->unpacked == NULL) {
        g_autofree char *parent =
            appliance->root != NULL ? g_strdup("/var/tmp") : g_path_get_dirname(appliance->path);
        g_autofree char *directory = g_build_filename(parent, ".unpacked-XXXXXX", NULL);

        if (g_mkdtemp(directory) == NULL) {
            return q_set_error_errno(error, errno, "cannot unpack it in '%s'", parent);
        }
        appliance->unpacked = g_steal_pointer(&directory);
    }
    char *path = g_build_filename(appliance->unpacked, disk->key, NULL);
    g_ptr_array_add(appliance->images, path);
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0) {
        return q_set_error_errno(error, errno, "'%s'", path);
    }
    /* A compressed or sparse member can be of any size. */
    bool done = q_space_run(argv, &(QRunOptions){ .output_fd = fd }, path, 0, error);
    close(fd);
    if (!done && error != NULL && g_error_matches(*error, Q_ERROR, Q_ERROR_FULL)) {
        return q_prefix_error(error, "no room to unpack '%s' beside the archive: ", disk->file);
    }
    return done;
}

/* A link must not lead out of the manifest's directory: the VM would get a file of the host. */
static bool
locate_disk(Appliance *appliance, const OvfDisk *disk, bool is_plan, GError **error)
{
    g_autofree char *parent = g_path_get_dirname(appliance->path);
    g_autofree char *named = g_build_filename(parent, disk->file, NULL);
    char base[PATH_MAX], real[PATH_MAX];

    if (realpath(parent, base) == NULL || realpath(named, real) == NULL) {
        return q_set_error_errno(error, errno, "'%s'", named);
    }
    g_autofree char *prefix = g_build_filename(base, "/", NULL);
    if (!g_str_has_prefix(real, prefix)) {
        return q_set_error(error, Q_ERROR_INVALID, "'%s' leads out of '%s'", disk->file, base);
    }
    /* An archive that root has unpacked may have left a device node for a disk of the host. */
    if (!g_file_test(real, G_FILE_TEST_IS_REGULAR)) {
        return q_set_error(error, Q_ERROR_INVALID, "'%s' is not a regular file", disk->file);
    }
    if (strchr(real, ',') != NULL) { /* it would start another option of the drive */
        return q_set_error(error, Q_ERROR_INVALID, "'%s' leads to a path with a comma", disk->file);
    }
    StoragePin pin = { 0 };
    int failed = storage_pin(appliance->root, appliance->root != NULL ? named : real, &pin);
    if (failed != 0) {
        return storage_open_error(error, failed, disk->file);
    }
    g_array_append_val(appliance->pins, pin);
    g_ptr_array_add(appliance->images, g_strdup(is_plan ? real : pin.path));
    return true;
}

static bool
open_appliance(ApiCall *call, const ImportArgs *args, Appliance *appliance, GError **error)
{
    appliance->path = find_source(call, args->source, &appliance->root, error);
    if (appliance->path == NULL) {
        return false;
    }
    appliance->is_archive = q_matches("(?i).*\\.ova", appliance->path);
    if (strchr(appliance->path, ',') != NULL) {
        return q_set_error(error, Q_ERROR_INVALID, "the path must not contain a comma");
    }
    int failed = storage_pin(appliance->root, appliance->path, &appliance->source);
    if (failed != 0) {
        return storage_open_error(error, failed, args->source);
    }
    appliance->pins = g_array_new(FALSE, FALSE, sizeof(StoragePin));
    g_array_set_clear_func(appliance->pins, (GDestroyNotify)storage_pin_clear);
    if (!read_manifest(appliance, error)) {
        return false;
    }
    for (guint i = 0; i < appliance->machine->disks->len; i++) {
        const OvfDisk *disk = appliance->machine->disks->pdata[i];

        if (!appliance->is_archive) {
            if (!locate_disk(appliance, disk, args->dryrun, error)) {
                return false;
            }
        } else if (args->dryrun) {
            g_ptr_array_add(appliance->images, g_build_filename(appliance->path, disk->file, NULL));
        } else if (!unpack_disk(appliance, disk, error)) {
            return false;
        }
    }
    return true;
}

/* ------------------------------------------------------------------ the VM */

static G_GNUC_PRINTF(3, 4) void set_default(GHashTable *keys, const char *key, const char *format,
                                            ...)
{
    va_list args;

    va_start(args, format);
    if (!g_hash_table_contains(keys, key)) {
        g_hash_table_insert(keys, g_strdup(key), g_strdup_vprintf(format, args));
    }
    va_end(args);
}

static void
add_hardware(const ImportArgs *args, const Appliance *appliance, GHashTable *keys)
{
    const OvfMachine *machine = appliance->machine;

    if (machine->name != NULL) {
        set_default(keys, "name", "%s", machine->name);
    }
    if (machine->cores > 0) {
        set_default(keys, "cores", "%" G_GINT64_FORMAT, machine->cores);
    }
    if (machine->memory_mib > 0) {
        set_default(keys, "memory", "%" G_GINT64_FORMAT, machine->memory_mib);
    }
    if (machine->ostype != NULL) {
        set_default(keys, "ostype", "%s", machine->ostype);
    }
    if (machine->uefi) {
        set_default(keys, "bios", "ovmf");
        set_default(keys, "efidisk0", "%s:1,efitype=4m", args->storage);
    }
    for (guint i = 0; i < machine->disks->len; i++) {
        set_default(keys, ((OvfDisk *)machine->disks->pdata[i])->key, "%s:0,import-from=%s%s%s",
                    args->storage, (char *)appliance->images->pdata[i],
                    args->format != NULL ? ",format=" : "",
                    args->format != NULL ? args->format : "");
    }
    /* Scripts that call `qm importovf` add the NICs themselves. */
    for (guint i = 0; args->keys != NULL && i < machine->nics->len; i++) {
        g_autofree char *key = g_strdup_printf("net%u", i);
        set_default(keys, key, "%s,bridge=vmbr0", (char *)machine->nics->pdata[i]);
    }
    for (char **key = args->delete; key != NULL && *key != NULL; key++) {
        g_hash_table_remove(keys, *key);
    }
}

/* The options come from the manifest, so the API has not checked them. */
static bool
check_keys(GHashTable *keys, GError **error)
{
    GHashTableIter iter;
    gpointer key, value;

    g_hash_table_iter_init(&iter, keys);
    while (g_hash_table_iter_next(&iter, &key, &value)) {
        if (!qemu_keys.check(key, value, error)) {
            return q_prefix_error(error, "%s: ", (char *)key);
        }
    }
    return true;
}

/* What --dryrun prints: {"qm": {OPTION: VALUE}, "disks": [...]} */
static void
print_plan(ApiCall *call, const Appliance *appliance, GHashTable *keys)
{
    g_autoptr(JsonObject) plan = json_object_new();
    JsonObject *options = json_object_new();
    JsonArray *disks = json_array_new();
    GHashTableIter iter;
    gpointer key, value;

    for (guint i = 0; i < appliance->images->len; i++) {
        const OvfDisk *disk = appliance->machine->disks->pdata[i];
        JsonObject *row = json_object_new();
        StorageImage image = { 0 };

        json_object_set_string_member(row, "disk_address", disk->key);
        json_object_set_string_member(row, "backing_file", appliance->images->pdata[i]);
        if (!appliance->is_archive
            && storage_image_look(appliance->images->pdata[i], NULL, &image, NULL)) {
            json_object_set_int_member(row, "virtual_size", (int64_t)image.size_bytes);
        }
        storage_image_clear(&image);
        json_array_add_object_element(disks, row);
    }
    g_hash_table_iter_init(&iter, keys);
    while (g_hash_table_iter_next(&iter, &key, &value)) {
        if (strstr(value, "import-from=") == NULL) {
            json_object_set_member(options, key, qemu_value_json(key, value));
        }
    }
    json_object_set_object_member(plan, "qm", options);
    json_object_set_array_member(plan, "disks", disks);
    g_autofree char *text = q_json_object_text(plan, Q_JSON_PRETTY);
    api_log(call, "%s", text);
}

static bool
import_appliance(ApiCall *call, const ImportArgs *args, GError **error)
{
    g_auto(Appliance) appliance = { .images = g_ptr_array_new_with_free_func(g_free) };
    g_autoptr(GHashTable) keys =
        args->keys != NULL ? g_hash_table_ref(args->keys)
                           : g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);

    if (!open_appliance(call, args, &appliance, error)) {
        return false;
    }
    add_hardware(args, &appliance, keys);
    if (!check_keys(keys, error)) {
        return false;
    }
    if (args->dryrun) {
        print_plan(call, &appliance, keys);
        return true;
    }
    return vm_create(api_ops(call), &(VmCreate){ .vmid = args->vmid, .keys = keys }, error);
}

static JsonNode *
import_run(ApiCall *call, const void *data, GError **error)
{
    const ImportArgs *args = data;

    if (!vm_check_vacant(api_ops(call), args->vmid, error)
        || !qemu_check_storage(call, args->storage, error)) {
        return NULL;
    }
    q_stop_hold(); /* Ctrl-C must not leave the unpacked disks behind */
    bool done = import_appliance(call, args, error)
                || q_prefix_error(error, "cannot import '%s': ", args->source);
    q_stop_release();
    return done ? q_json_node_null() : NULL;
}

#define PARAMS_IMPORT(SOURCE)                                                                      \
    QEMU_PARAM_VMID(ImportArgs),                                                                   \
        API_PARAM(                                                                                 \
            ImportArgs, source, API_STRING, API_NAME(SOURCE),                                      \
            .doc =                                                                                 \
                "OVF manifest or OVA archive: a path, or a volume such as local:import/web.ova."), \
        API_PARAM(ImportArgs, storage, API_STORAGE, .doc = "Storage for the disks."),              \
        API_PARAM(ImportArgs, format, API_ENUM, .optional = true,                                  \
                  API_VALUES("raw", "qcow2", "vmdk"), .doc = "Format of the disks."),              \
        API_PARAM(ImportArgs, dryrun, API_BOOLEAN, .optional = true,                               \
                  .doc = "Print the VM's options and disks, and create nothing.")

static const ApiParam importovf_params[] = { PARAMS_IMPORT("manifest"), { 0 } };

const ApiMethod api_qm_importovf = {
    .name = "qm_importovf",
    .doc = "Create a VM without NICs from an OVF manifest.",
    .params = importovf_params,
    .access = "root",
    .needs_quorum = true,
    .talks = true,
    .run = import_run,
};

static const ApiParam import_params[] = {
    PARAMS_IMPORT("source"),
    API_PARAM(ImportArgs, delete, API_LIST, .optional = true,
              .doc = "Options of the manifest to leave out."),
    API_PARAM(ImportArgs, keys, API_SPLICE, .splice = &qemu_keys),
    { 0 },
};

const ApiMethod api_qm_import = {
    .name = "qm_import",
    .doc = "Create a VM from an OVA archive or OVF manifest, with its NICs on vmbr0. Options "
           "override the manifest. ESXi is not supported as a source.",
    .params = import_params,
    .access = "root",
    .needs_quorum = true,
    .talks = true,
    .run = import_run,
};

/* ------------------------------------------------------------------ Secure Boot */

static JsonNode *
enroll_run(ApiCall *call, const void *data, GError **error)
{
    GuestCall guest;

    return qemu_guest_call(call, ((const ImportArgs *)data)->vmid, &guest, error)
                   && guest_enroll_efi_keys(&guest, error)
               ? q_json_node_null()
               : NULL;
}

static const ApiParam enroll_params[] = { QEMU_PARAM_VMID(ImportArgs), { 0 } };

const ApiMethod api_qm_enroll_efi_keys = {
    .name = "qm_enroll_efi_keys",
    .doc = "Add Microsoft's Secure Boot certificates of 2023 to the EFI disk of a stopped VM. The "
           "node's firmware package must contain them. Suspend BitLocker first.",
    .params = enroll_params,
    .access = "root",
    .needs_quorum = true,
    .talks = true,
    .run = enroll_run,
};

const ApiMethod *const api_qemu_appliance_methods[] = {
    &api_qm_importovf,
    &api_qm_import,
    &api_qm_enroll_efi_keys,
    NULL,
};
