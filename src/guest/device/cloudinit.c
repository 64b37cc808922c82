#include "guest/device/cloudinit.h"
#include <glib/gstdio.h>
#include <string.h>
#include "guest/core/drive.h"
#include "guest/volume/disks.h"
#include "storage/activation.h"
#include "storage/core/volume_id.h"
#include "storage/volume/allocate.h"
#include "storage/volume_handle.h"
#include "sys/file.h"
#include "sys/paths.h"
#include "sys/process.h"

#define IMAGE_BYTES (4 << 20)
#define SNIPPET_MAX (1 << 20)
#define TOOL_MS 60000

/* ------------------------------------------------------------------ what the node adds */

typedef struct {
    GuestCloudHost host;
    char *texts[4]; /* of `cicustom` */
    char *nameservers, *searchdomain;
} Surroundings;

static void
surroundings_clear(Surroundings *around)
{
    for (size_t i = 0; i < G_N_ELEMENTS(around->texts); i++) {
        g_free(around->texts[i]);
    }
    g_free(around->nameservers);
    g_free(around->searchdomain);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Surroundings, surroundings_clear)

static void
read_resolver(Surroundings *around)
{
    g_autofree char *text = q_file_read("/etc/resolv.conf", 65536, NULL, NULL);
    g_auto(GStrv) lines = g_strsplit(text != NULL ? text : "", "\n", -1);
    g_autoptr(GString) servers = g_string_new(NULL);

    for (int i = 0; lines[i] != NULL; i++) {
        g_auto(GStrv) words = g_strsplit_set(g_strstrip(lines[i]), " \t", 3);

        if (words[0] == NULL || words[1] == NULL) {
            continue;
        }
        if (strcmp(words[0], "nameserver") == 0) {
            g_string_append_printf(servers, "%s%s", servers->len > 0 ? " " : "", words[1]);
        } else if (q_is_word_of("search domain", words[0]) && around->searchdomain == NULL) {
            around->searchdomain = g_strdup(words[1]);
        }
    }
    around->nameservers = g_strdup(servers->str);
    around->host.nameservers = around->nameservers;
    around->host.searchdomain = around->searchdomain;
}

static bool
read_custom(StorageSet *set, const GuestSection *section, Surroundings *around, GError **error)
{
    static const char *const names[] = { "user", "network", "meta", "vendor" };
    const char **places[] = { &around->host.user, &around->host.network, &around->host.meta,
                              &around->host.vendor };
    g_autoptr(QPropertyString) custom = guest_get_properties(section, "cicustom", NULL);

    for (size_t i = 0; custom != NULL && i < G_N_ELEMENTS(names); i++) {
        const char *volume = q_property_get(custom, names[i], NULL);
        g_autofree char *content = NULL;
        g_autofree char *path =
            volume != NULL ? storage_path(set, volume, NULL, NULL, &content, error) : NULL;

        if (volume == NULL) {
            continue;
        }
        if (path == NULL || strcmp(content, "snippets") != 0) {
            return path != NULL
                   && q_set_error(error, Q_ERROR_INVALID, "cicustom: '%s' is not a snippet",
                                  volume);
        }
        around->texts[i] = storage_read_volume(set, volume, SNIPPET_MAX, NULL, error);
        if (around->texts[i] == NULL) {
            return q_prefix_error(error, "cicustom: %s: ", names[i]);
        }
        *places[i] = around->texts[i];
    }
    return true;
}

char *
guest_cloudinit_show(const GuestCall *call, StorageSet *set, const GuestSection *section,
                     const char *type, GError **error)
{
    g_auto(Surroundings) around = { 0 };

    read_resolver(&around);
    return read_custom(set, section, &around, error)
               ? guest_cloudinit_text(call->vmid, section, &around.host, type, error)
               : NULL;
}

/* ------------------------------------------------------------------ the image */

static bool
write_files(const char *folder, GPtrArray *files, GError **error)
{
    for (guint i = 0; i < files->len; i++) {
        const GuestCloudFile *file = files->pdata[i];
        g_autofree char *path = g_build_filename(folder, file->path, NULL);
        g_autofree char *parent = g_path_get_dirname(path);

        if (!q_file_make_dir(parent, 0700, error)
            || !q_file_write_atomic(path, file->text, strlen(file->text), 0600, error)) {
            return false;
        }
    }
    return true;
}

static void
remove_tree(const char *path)
{
    const char *const argv[] = { "rm", "-rf", "--", path, NULL };
    QRunOptions options = { .timeout_ms = TOOL_MS };

    q_run_ok(argv, &options, NULL, NULL);
}

static bool
make_volume(const GuestCall *call, StorageSet *set, const char *volume, GError **error)
{
    g_autoptr(VolumeId) id = volume_id_parse(volume, error);
    g_autoptr(GError) missing = NULL;
    g_autoptr(StorageVolume) there = id != NULL ? storage_volume_stat(set, volume, &missing) : NULL;

    if (id == NULL || there != NULL) {
        return there != NULL;
    }
    if (missing->code != Q_ERROR_NOT_FOUND) {
        return q_propagate_error(error, &missing);
    }
    const char *slash = strrchr(volume_id_name(id), '/');
    const char *name = slash != NULL ? slash + 1 : volume_id_name(id);
    const char *dot = strrchr(name, '.');
    g_autofree char *made = storage_alloc(set, call->cfs, volume_id_storage(id), call->vmid, name,
                                          dot != NULL ? dot + 1 : "raw", IMAGE_BYTES, error);
    return made != NULL;
}

static bool
write_image(const GuestCall *call, StorageSet *set, const GuestSection *section, const char *folder,
            const char *volume, GError **error)
{
    g_autofree char *iso = g_strconcat(folder, ".iso", NULL);
    g_autofree char *path = make_volume(call, set, volume, error)
                                ? storage_open_path(set, volume, NULL, NULL, error)
                                : NULL;
    const char *const make[] = { "genisoimage", "-quiet", "-R",
                                 "-J",          "-V",     guest_cloudinit_label(section),
                                 "-o",          iso,      folder,
                                 NULL };
    QRunOptions options = { .timeout_ms = TOOL_MS };

    if (path == NULL) {
        return false;
    }
    bool done = q_run_ok(make, &options, NULL, error)
                && storage_handle_fill(set, volume, iso, &options, error);
    g_unlink(iso);
    return done;
}

static bool
write_drive(const GuestCall *call, StorageSet *set, const GuestSection *section,
            const GuestDrive *drive, GError **error)
{
    g_autofree char *folder = g_strdup_printf(Q_RUN_DIR "/cloudinit-%u", call->vmid);
    g_auto(Surroundings) around = { 0 };

    read_resolver(&around);
    g_autoptr(GPtrArray) files =
        read_custom(set, section, &around, error)
            ? guest_cloudinit_files(call->vmid, section, &around.host, error)
            : NULL;
    /* It has passwords in it: readable by root alone, and only for a moment. */
    remove_tree(folder);
    bool done = files != NULL && write_files(folder, files, error)
                && write_image(call, set, section, folder, guest_drive_file(drive), error);
    remove_tree(folder);
    return done || q_prefix_error(error, "cloud-init: ");
}

bool
guest_cloudinit_write(const GuestCall *call, StorageSet *set, const GuestSection *section,
                      GError **error)
{
    g_autoptr(GPtrArray) drives = guest_drives(section, error);
    bool done = drives != NULL;

    for (guint i = 0; done && i < drives->len; i++) {
        done = !guest_drive_is_cloudinit(drives->pdata[i])
               || write_drive(call, set, section, drives->pdata[i], error);
    }
    return done;
}

/* ------------------------------------------------------------------ on its way */

static bool
is_only_here(StorageSet *set, const GuestDrive *drive)
{
    g_autoptr(VolumeId) id =
        guest_drive_is_cloudinit(drive) ? volume_id_parse(guest_drive_file(drive), NULL) : NULL;
    Storage *storage = id != NULL ? storage_get(set, volume_id_storage(id), NULL) : NULL;

    return storage != NULL && !storage_is_shared(storage);
}

bool
guest_cloudinit_arrive(const GuestCall *call, const GuestConfig *config, GError **error)
{
    g_autofree char *text = guest_config_text(config);
    g_autoptr(GuestConfig) written = guest_config_parse(text);
    const GuestSection *main = guest_config_main(written);
    g_autoptr(StorageSet) set = storage_set_read(call->cfs, error);
    g_autoptr(GPtrArray) drives = set != NULL ? guest_drives(main, error) : NULL;
    bool done = drives != NULL;

    guest_cloudinit_as_written(written);
    for (guint i = 0; done && i < drives->len; i++) {
        done = !is_only_here(set, drives->pdata[i])
               || write_drive(call, set, main, drives->pdata[i], error);
    }
    return done;
}

bool
guest_cloudinit_restore(const GuestCall *call, StorageSet *set, const GuestConfig *config,
                        GError **error)
{
    g_autoptr(GPtrArray) drives = guest_drives(guest_config_main(config), error);

    for (guint i = 0; drives != NULL && i < drives->len; i++) {
        g_autoptr(StorageVolume) there =
            is_only_here(set, drives->pdata[i])
                ? storage_volume_stat(set, guest_drive_file(drives->pdata[i]), NULL)
                : NULL;

        if (there == NULL && is_only_here(set, drives->pdata[i])) {
            return guest_cloudinit_arrive(call, config, error);
        }
    }
    return drives != NULL;
}

void
guest_cloudinit_leave(const GuestCall *call, const GuestConfig *config)
{
    g_autoptr(StorageSet) set = storage_set_read(call->cfs, NULL);
    g_autoptr(GPtrArray) drives = guest_drives(guest_config_main(config), NULL);
    g_autoptr(GPtrArray) volumes = g_ptr_array_new();

    for (guint i = 0; set != NULL && drives != NULL && i < drives->len; i++) {
        if (is_only_here(set, drives->pdata[i])) {
            g_ptr_array_add(volumes, (gpointer)guest_drive_file(drives->pdata[i]));
        }
    }
    if (volumes->len > 0) {
        guest_disks_free(set, call->cfs, volumes, call->say, call->data);
    }
}
