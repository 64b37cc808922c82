#include "guest/volume/private_files.h"
#include <string.h>
#include <unistd.h>
#include "guest/confine/passing.h"
#include "guest/core/confine_args.h"
#include "guest/core/confine_rule.h"
#include "guest/core/drive.h"
#include "guest/core/shell_split.h"
#include "storage/core/type.h"
#include "storage/core/volume_id.h"
#include "storage/files/trust.h"

static int64_t
discard_descriptor(Passing *passing, int fd, const char *label, GError **error)
{
    close(fd);
    return 0;
}

/* Returns: (transfer full) (nullable): why a start would refuse the qcow2 image at @path */
static GError *
refusal_of(uint32_t vmid, const char *path, bool is_read_only, bool is_unconfined)
{
    Passing passing = { vmid, discard_descriptor, .is_unconfined = is_unconfined };
    g_autoptr(JsonObject) node = q_json_with_string("driver", "qcow2");
    JsonObject *file = q_json_with_string("driver", "file");
    g_autoptr(GError) error = nullptr;

    json_object_set_string_member(file, "filename", path);
    json_object_set_object_member(node, "file", file);
    json_object_set_boolean_member(node, "read-only", is_read_only);
    return !passing_block_node(&passing, node, &error) && error->code == Q_ERROR_DENIED
               ? g_steal_pointer(&error)
               : nullptr;
}

static char *
find_in_image(uint32_t vmid, const char *path, bool is_read_only)
{
    g_autoptr(GError) confined = refusal_of(vmid, path, is_read_only, false);

    if (confined == nullptr || *q_error_quote(confined) == '\0') {
        return nullptr;
    }
    g_autoptr(GError) unconfined = refusal_of(vmid, path, is_read_only, true);
    return unconfined == nullptr ? g_strdup_printf(
               "it refers to '%s', which is neither a file of that VM, a template "
               "nor readable by all users. Merge the files with 'qemu-img convert'",
               q_error_quote(confined))
                                 : nullptr;
}

/* @volume: a path, a storage, or a volume, which need not exist yet */
static char *
find_private_mount(StorageSet *set, const char *volume)
{
    g_autofree char *id = g_strndup(volume, strcspn(volume, ":"));
    const QSection *section = volume[0] != '/' ? storage_set_section(set, id, nullptr) : nullptr;
    const char *content = g_str_has_prefix(volume + strlen(id), ":iso/") ? "iso" : "images";
    g_autofree char *directory =
        section != nullptr && storage_type_of(section)->layout == STORAGE_LAYOUT_FILES
            ? storage_section_folder(section, content)
            : nullptr;
    const char *path = volume[0] == '/' ? volume : directory;
    g_autofree char *mount = path != nullptr ? storage_private_mount_of(path) : nullptr;

    return mount != nullptr ? g_strdup_printf("it is on the FUSE mount '%s', which only its owner "
                                              "may use. Mount that with the option allow_other",
                                              mount)
                            : nullptr;
}

/* @error: is set if the volume's storage is offline */
static char *
find_in_volume(StorageSet *set, uint32_t vmid, const char *volume, const char *format,
               bool is_read_only, GError **error)
{
    char *cause = find_private_mount(set, volume);

    if (cause != nullptr) {
        return cause;
    }
    g_autofree char *own_format = nullptr;
    g_autofree char *path = g_str_has_suffix(volume, ".qcow2") || volume[0] == '/'
                                ? storage_path(set, volume, &own_format, nullptr, nullptr, nullptr)
                                : nullptr;

    if (path == nullptr || path[0] != '/' || g_strcmp0(format ?: own_format, "qcow2") != 0) {
        return nullptr;
    }
    g_autoptr(VolumeId) id = volume[0] != '/' ? volume_id_parse(volume, nullptr) : nullptr;
    return id == nullptr
                   || storage_activate(storage_get(set, volume_id_storage(id), nullptr), error)
               ? find_in_image(vmid, path, is_read_only)
               : nullptr;
}

static char *
find_in_args(StorageSet *set, uint32_t vmid, const char *args)
{
    g_autoptr(GArray) images = confine_args_qcow2_images(args);
    g_autoptr(GPtrArray) words = args != nullptr ? guest_shell_split(args, nullptr) : nullptr;
    g_autoptr(GPtrArray) paths = g_ptr_array_new_with_free_func(g_free);
    char *cause = nullptr;

    if (words != nullptr) {
        confine_args_add_paths(words, CONFINE_PATH_IMAGE, paths);
    }
    for (guint i = 0; cause == nullptr && i < paths->len; i++) {
        cause = find_private_mount(set, paths->pdata[i]);
    }
    for (guint i = 0; cause == nullptr && i < images->len; i++) {
        const ConfineImage *image = &g_array_index(images, ConfineImage, i);

        cause = find_in_image(vmid, image->path, image->is_read_only);
    }
    return cause;
}

static bool
has_volume(const GuestSection *section, const char *volume)
{
    g_autoptr(GPtrArray) images = section != nullptr ? guest_images(section) : nullptr;

    for (guint i = 0; images != nullptr && i < images->len; i++) {
        if (strcmp(((GuestImage *)images->pdata[i])->volume, volume) == 0) {
            return true;
        }
    }
    return false;
}

/* @offline: (out) (optional): the error of the first storage that could not be checked */
static char *
find_in_section(StorageSet *set, uint32_t vmid, const GuestSection *section,
                const GuestSection *known, char **key, GError **offline)
{
    g_autoptr(GPtrArray) images = guest_images(section);
    const char *args = guest_get(section, "args"), *option = "args";
    bool is_template = guest_get_bool(section, "template", false);
    char *cause = known == nullptr || g_strcmp0(args, guest_get(known, "args")) != 0
                      ? find_in_args(set, vmid, args)
                      : nullptr;

    for (guint i = 0; cause == nullptr && i < images->len; i++) {
        const GuestImage *image = images->pdata[i];

        /* Root opens the state of a TPM. */
        if (strcmp(image->key, "tpmstate0") == 0 || has_volume(known, image->volume)) {
            continue;
        }
        g_autoptr(QPropertyString) drive = guest_get_properties(section, image->key, nullptr);
        option = image->key;
        cause = find_in_volume(set, vmid, image->volume, q_property_get(drive, "format", nullptr),
                               is_template || q_property_bool(drive, "ro", false),
                               offline != nullptr && *offline == nullptr ? offline : nullptr);
    }
    g_autoptr(GPtrArray) drives = guest_drives(section, nullptr);
    for (guint i = 0; cause == nullptr && drives != nullptr && i < drives->len; i++) {
        const GuestDrive *drive = drives->pdata[i];
        const char *old = known != nullptr ? guest_get(known, drive->id) : nullptr;

        if (drive->cdrom && g_strcmp0(old, guest_get(section, drive->id)) != 0) {
            option = drive->id;
            cause = find_private_mount(set, guest_drive_file(drive));
        }
    }
    if (cause != nullptr && key != nullptr) {
        *key = g_strdup(option);
    }
    return cause;
}

char *
guest_find_private_file(StorageSet *set, uint32_t vmid, const GuestSection *section, char **key)
{
    return find_in_section(set, vmid, section, nullptr, key, nullptr);
}

static bool
refuse(const char *image, const char *cause, GError **error)
{
    return q_set_error(error, Q_ERROR_INVALID,
                       "a confined VM cannot have the image of %s: %s. Or, to run its QEMU as "
                       "root, give the VM the option 'confine: 0' with --confine 0",
                       image, cause);
}

bool
guest_check_private_files(StorageSet *set, uint32_t vmid, const GuestSection *before,
                          const GuestSection *after, char **key, GError **error)
{
    bool was_exempt = before != nullptr && guest_is_exempt(before);
    g_autoptr(GError) offline = nullptr;
    g_autofree char *option = nullptr;
    g_autofree char *cause = find_in_section(set, vmid, after, was_exempt ? nullptr : before,
                                             &option, was_exempt ? &offline : nullptr);

    if (cause == nullptr && offline == nullptr) {
        return true;
    }
    if (key != nullptr) {
        *key = g_strdup(was_exempt ? "confine" : option);
    }
    return cause != nullptr ? refuse(option, cause, error)
                            : q_wrap_error(error, offline, offline->code,
                                           "cannot check whether the VM's images need root: %s",
                                           offline->message);
}

bool
guest_check_private_volume(StorageSet *set, uint32_t vmid, const char *volume, bool is_read_only,
                           GError **error)
{
    g_autofree char *cause = find_in_volume(set, vmid, volume, nullptr, is_read_only, nullptr);

    return cause == nullptr || refuse(volume, cause, error);
}

bool
guest_check_private_storage(StorageSet *set, const GuestSection *section, const char *key,
                            const char *storage, GError **error)
{
    g_autofree char *cause = guest_is_exempt(section) || strcmp(key, "tpmstate0") == 0
                                 ? nullptr
                                 : find_private_mount(set, storage);

    return cause == nullptr || refuse(key, cause, error);
}
