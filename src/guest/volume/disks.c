#include "guest/volume/disks.h"
#include <errno.h>
#include <fcntl.h>
#include <scsi/sg.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/sorted.h"
#include "guest/config/record.h"
#include "guest/core/pending.h"
#include "guest/core/references.h"
#include "guest/core/volumes.h"
#include "guest/operation/stored.h"
#include "guest/volume/import.h"
#include "guest/volume/release.h"
#include "storage/activation.h"
#include "storage/core/type.h"
#include "storage/core/volume_id.h"
#include "storage/identity.h"
#include "storage/medium.h"

#define GIB (1024.0 * 1024 * 1024)
#define MAX_GIB                                                                                    \
    (128.0 * 1024) /* 128 TiB: beyond what file systems of these storages hold in one file */

/* ------------------------------------------------------------------ finding */

static bool
takes_direct(const char *path)
{
    int fd = open(path, O_RDONLY | O_DIRECT | O_CLOEXEC);

    if (fd >= 0) {
        close(fd);
    }
    return fd >= 0 || errno != EINVAL;
}

static bool
rejects_scsi(const char *path)
{
    int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    int version;
    bool rejects = fd >= 0 && ioctl(fd, SG_GET_VERSION_NUM, &version) < 0;

    if (fd >= 0) {
        close(fd);
    }
    return rejects;
}

static Storage *
storage_of(StorageSet *set, const char *volid, GError **error)
{
    g_autoptr(VolumeId) id = volume_id_parse(volid, error);

    return id != NULL ? storage_get(set, volume_id_storage(id), error) : NULL;
}

static bool
check_content(const GuestDrive *drive, const char *content, GError **error)
{
    bool is_image = g_strcmp0(content, "images") == 0 || content == NULL;

    /* An ISO image is a disk only with an explicit media=disk, as boot loaders for macOS need. */
    bool has_media = drive->cdrom || q_property_get(drive->options, "media", NULL) != NULL;

    return is_image || (has_media && strcmp(content, "iso") == 0)
           || q_set_error(error, Q_ERROR_INVALID, "'%s' is not a disk image",
                          guest_drive_file(drive));
}

/* Only the storage can say it of what QEMU reaches by a driver of its own (nfs://…, rbd:…). */
static bool
is_there(StorageSet *set, const char *file, const char *path, GError **error)
{
    if (path[0] != '/') {
        g_autoptr(StorageVolume) found = storage_volume_stat(set, file, error);
        return found != NULL;
    }
    return access(path, R_OK) == 0
           || (errno == ENOENT
                   ? q_set_error(error, Q_ERROR_NOT_FOUND, "volume '%s' does not exist", file)
                   : q_set_error_errno(error, errno, "volume '%s'", file));
}

static bool
is_missing(StorageSet *set, const char *volid)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(StorageVolume) found = storage_volume_stat(set, volid, &error);

    return g_error_matches(error, Q_ERROR, Q_ERROR_NOT_FOUND);
}

static GuestRing
ring_of(const Storage *storage, const char *path)
{
    StorageUring uring =
        storage != NULL ? storage_type_find(storage_type(storage))->uring : STORAGE_URING_WORKS;

    if (uring == STORAGE_URING_HANGS) {
        return GUEST_RING_HANGS;
    }
    return uring == STORAGE_URING_NEEDS_DIRECT && path[0] == '/' ? GUEST_RING_DIRECT
                                                                 : GUEST_RING_FITS;
}

typedef enum { OPEN_NONE, OPEN_UNLOCKED, OPEN_ALL } Opening;

static GuestVolume *
open_volume(StorageSet *set, const GuestDrive *drive, Opening opening, GError **error)
{
    bool must_exist = opening != OPEN_NONE;
    const char *file = guest_drive_file(drive);
    Storage *storage = file[0] != '/' ? storage_of(set, file, error) : NULL;
    g_autoptr(GuestVolume) volume = g_new0(GuestVolume, 1);
    g_autofree char *content = NULL;

    if (file[0] != '/' && storage == NULL) {
        return NULL;
    }
    if (must_exist && storage != NULL && !storage_activate(storage, error)) {
        return NULL;
    }
    volume->deferred = opening == OPEN_UNLOCKED && storage != NULL && storage_open_locks(storage);
    /* A cloud-init drive that this node lacks is created by the start. */
    bool opens = must_exist && !volume->deferred
                 && !(guest_drive_is_cloudinit(drive) && is_missing(set, file));
    volume->path = opens ? storage_open_path(set, file, &volume->format, &content, error)
                         : storage_path(set, file, &volume->format, NULL, &content, error);
    if (volume->path == NULL || !check_content(drive, content, error)) {
        return NULL;
    }
    const char *format = q_property_get(drive->options, "format", NULL);
    /* Whoever uploads an ISO decides what it looks like: read as an image of another format, it
     * could name any file of the host as the one that it stands on. */
    if (g_strcmp0(content, "iso") == 0 && format != NULL && strcmp(format, "raw") != 0) {
        q_set_error(error, Q_ERROR_INVALID, "an ISO image cannot have format '%s'", format);
        return NULL;
    }
    if (g_strcmp0(content, "images") != 0) {
        g_free(volume->format);
        volume->format = g_strdup(format != NULL ? format : "raw");
    } else if (format != NULL && strcmp(format, volume->format) != 0) {
        q_set_error(error, Q_ERROR_INVALID, "the volume's format is '%s', not '%s'", volume->format,
                    format);
        return NULL;
    }
    volume->ring = ring_of(storage, volume->path);
    volume->shared = storage != NULL ? storage_is_shared(storage)
                                     : q_property_bool(drive->options, "shared", false);
    if (opens && !is_there(set, file, volume->path, error)) {
        return NULL;
    }
    volume->cached = must_exist && volume->path[0] == '/' && !takes_direct(volume->path);
    volume->no_scsi = must_exist && file[0] == '/'
                      && q_property_bool(drive->options, "scsiblock", false) && rejects_scsi(file);
    return g_steal_pointer(&volume);
}

/* The firmware's variables and the TPM's state are volumes like those of drives. */
static bool
open_others(StorageSet *set, const GuestSection *section, Opening opening, GHashTable *volumes,
            GError **error)
{
    static const char *const keys[] = { "efidisk0", "tpmstate0" };

    for (size_t i = 0; i < G_N_ELEMENTS(keys); i++) {
        g_autoptr(QPropertyString) options = guest_get_properties(section, keys[i], NULL);
        GuestDrive drive = { .id = (char *)keys[i], .bus = "", .options = options };
        GuestVolume *volume = options != NULL ? open_volume(set, &drive, opening, error) : NULL;

        if (options != NULL && volume == NULL) {
            return q_prefix_error(error, "%s: ", keys[i]);
        }
        if (volume != NULL) {
            g_hash_table_insert(volumes, g_strdup(keys[i]), volume);
        }
    }
    return true;
}

static GHashTable *
open_each(StorageSet *set, const GuestSection *section, Opening opening, GError **error)
{
    g_autoptr(GPtrArray) drives = guest_drives(section, error);
    g_autoptr(GHashTable) volumes =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)guest_volume_free);

    for (guint i = 0; drives != NULL && i < drives->len; i++) {
        const GuestDrive *drive = drives->pdata[i];

        if (guest_drive_is_empty(drive)) {
            continue;
        }
        GuestVolume *volume = open_volume(set, drive, opening, error);
        if (volume == NULL) {
            q_prefix_error(error, "%s: ", drive->id);
            return NULL;
        }
        g_hash_table_insert(volumes, g_strdup(drive->id), volume);
    }
    return drives != NULL && open_others(set, section, opening, volumes, error)
               ? g_steal_pointer(&volumes)
               : NULL;
}

static GHashTable *
open_all(StorageSet *set, const GuestSection *section, Opening opening, GError **error)
{
    storage_batch_begin(set);
    GHashTable *volumes = open_each(set, section, opening, error);
    storage_batch_end(set);
    return volumes;
}

GHashTable *
guest_disks_open(StorageSet *set, const GuestSection *section, GError **error)
{
    return open_all(set, section, OPEN_ALL, error);
}

GHashTable *
guest_disks_open_unlocked(StorageSet *set, const GuestSection *section, GError **error)
{
    return open_all(set, section, OPEN_UNLOCKED, error);
}

GHashTable *
guest_disks_describe(StorageSet *set, const GuestSection *section, GError **error)
{
    return open_all(set, section, OPEN_NONE, error);
}

bool
guest_disks_fit_ha(CfsClient *cfs, StorageSet *set, uint32_t vmid, const GuestSection *section,
                   GError **error)
{
    g_autoptr(GPtrArray) drives = guest_drives(section, error);
    g_auto(GuestRecord) record = { 0 };

    if (drives == NULL || !guest_record_read(cfs, vmid, &record, error)) {
        return false;
    }
    if (record.kind == GUEST_RECORD_NONE || record.kind == GUEST_RECORD_DEAD) {
        return true;
    }
    for (guint i = 0; i < drives->len; i++) {
        const GuestDrive *drive = drives->pdata[i];
        g_autoptr(GuestVolume) volume = !drive->cdrom && !guest_drive_is_empty(drive)
                                            ? open_volume(set, drive, OPEN_NONE, NULL)
                                            : NULL;
        const char *safe = volume != NULL ? guest_ha_cache(drive, volume) : NULL;

        if (safe != NULL) {
            return q_set_error(error, Q_ERROR_INVALID,
                               "%s: cache=%s on shared storage is not safe under HA: shut VM %u "
                               "down first, and HA starts it with cache=%s",
                               drive->id, q_property_get(drive->options, "cache", ""), vmid, safe);
        }
        if (volume != NULL && guest_ha_replaces_aio(drive, volume)) {
            return q_set_error(error, Q_ERROR_INVALID,
                               "%s: aio=io_uring on a shared block device is not safe under HA: "
                               "shut VM %u down first, and HA starts it with aio=native",
                               drive->id, vmid);
        }
    }
    return true;
}

/* ------------------------------------------------------------------ making */

/* "STORAGE:4", "STORAGE:0.5": GiB to make. */
static bool
is_allocation(const char *file, char **storage, double *gib)
{
    const char *colon = strchr(file, ':');

    if (colon == NULL || !q_matches("\\d+(\\.\\d+)?", colon + 1)) {
        return false;
    }
    *storage = g_strndup(file, colon - file);
    *gib = g_ascii_strtod(colon + 1, NULL);
    return true;
}

static bool
check_allocation(StorageSet *set, const char *id, double gib, const GuestDrive *drive,
                 GError **error)
{
    Storage *storage = storage_get(set, id, error);

    if (storage == NULL) {
        return false;
    }
    if (drive->cdrom) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "a CD-ROM drive takes an ISO image: %s:iso/NAME.iso", id);
    }
    if (!storage_has_content(storage, "images")) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "storage '%s' does not support content type 'images'", id);
    }
    if (q_property_get(drive->options, "import-from", NULL) != NULL) {
        return gib == 0
               || q_set_error(error, Q_ERROR_INVALID,
                              "import-from uses the image's size: write %s:0,import-from=…", id);
    }
    return (gib > 0 && gib <= MAX_GIB)
           || q_set_error(error, Q_ERROR_INVALID,
                          "invalid size of %g GiB: it must be more than 0 and at most %.0f", gib,
                          MAX_GIB);
}

static char *
allocate(StorageSet *set, const GuestCall *call, const char *storage, double gib,
         const GuestDrive *drive, GPtrArray *made, GError **error)
{
    const char *format = q_property_get(drive->options, "format", NULL);
    const char *source = q_property_get(drive->options, "import-from", NULL);

    if (!check_allocation(set, storage, gib, drive, error)) {
        return NULL;
    }
    /* Whole sectors of 4 KiB, whatever fraction was asked for. */
    uint64_t bytes = ((uint64_t)(gib * GIB) + 4095) / 4096 * 4096;
    char *volid = source != NULL ? guest_import(call, set, source, storage, format, error)
                                 : operation_alloc(call, set, storage, NULL, format, bytes, error);
    if (volid != NULL) {
        g_ptr_array_add(made, g_strdup(volid));
        q_property_set(drive->options, "format", NULL); /* the name says it */
        q_property_set(drive->options, "import-from", NULL);
    }
    return volid;
}

char *
guest_cloudinit_volume(const Storage *storage, uint32_t vmid, const char *format)
{
    return storage_type_find(storage_type(storage))->layout == STORAGE_LAYOUT_FILES
               ? g_strdup_printf("%s:%u/vm-%u-cloudinit.%s", storage_id(storage), vmid, vmid,
                                 format)
               : g_strdup_printf("%s:vm-%u-cloudinit", storage_id(storage), vmid);
}

/* "local:cloudinit": a drive whose image is made at each start. */
static char *
cloudinit_drive(StorageSet *set, uint32_t vmid, GuestDrive *drive, GError **error)
{
    g_autofree char *id = g_strndup(guest_drive_file(drive), strcspn(guest_drive_file(drive), ":"));
    Storage *storage = storage_get(set, id, error);

    if (storage == NULL) {
        return NULL;
    }
    if (strcmp(drive->bus, "virtio") == 0) {
        q_set_error(error, Q_ERROR_INVALID, "a CD-ROM drive cannot be on virtio");
        return NULL;
    }
    g_autofree char *file =
        guest_cloudinit_volume(storage, vmid, q_property_get(drive->options, "format", "raw"));
    q_property_set(drive->options, "file", file);
    q_property_set(drive->options, "format", NULL); /* a CD has none; the name says it */
    q_property_set(drive->options, "media", "cdrom");
    return q_property_string_text(drive->options);
}

/* "local:1T", "local:-1": meant as a size. */
static bool
check_is_volume(const GuestDrive *drive, GError **error)
{
    const char *file = guest_drive_file(drive), *colon = strchr(file, ':');

    return colon == NULL || file[0] == '/'
           || !q_matches("[-+]?[\\d.,]+\\s*[A-Za-z]{0,3}", colon + 1)
           || q_set_error(
               error, Q_ERROR_INVALID,
               "'%s' is neither a volume nor a new disk: its size is a number of GiB, as "
               "in %.*s:32",
               file, (int)(colon - file), file);
}

static bool
is_new_cloudinit(const GuestDrive *drive)
{
    return q_matches("[^:/]+:cloudinit", guest_drive_file(drive));
}

bool
guest_disk_check(StorageSet *set, const char *id, const char *value, GError **error)
{
    g_autoptr(GuestDrive) drive = guest_drive_parse(id, value, error);
    g_autofree char *storage = NULL;
    double gib;

    if (drive == NULL) {
        return false;
    }
    if (is_new_cloudinit(drive)) {
        g_autofree char *text = cloudinit_drive(set, 100, drive, error);
        return text != NULL;
    }
    if (is_allocation(guest_drive_file(drive), &storage, &gib)) {
        return check_allocation(set, storage, gib, drive, error);
    }
    if (!check_is_volume(drive, error)) {
        return false;
    }
    g_autoptr(GuestVolume) volume =
        guest_drive_is_empty(drive) ? NULL : open_volume(set, drive, true, error);
    return volume != NULL || guest_drive_is_empty(drive);
}

char *
guest_disk_prepare(StorageSet *set, const GuestCall *call, const char *id, const char *value,
                   GPtrArray *made, GError **error)
{
    g_autoptr(GuestDrive) drive = guest_drive_parse(id, value, error);
    g_autofree char *storage = NULL, *volid = NULL;
    double gib;

    if (drive == NULL) {
        return NULL;
    }
    if (is_new_cloudinit(drive)) {
        return cloudinit_drive(set, call->vmid, drive, error);
    }
    /* As all others are written, whatever way it came in: clients take it apart again. */
    if (guest_drive_is_cloudinit(drive) || guest_drive_is_empty(drive)) {
        return q_property_string_text(drive->options);
    }
    if (is_allocation(guest_drive_file(drive), &storage, &gib)) {
        volid = allocate(set, call, storage, gib, drive, made, error);
        if (volid == NULL) {
            return NULL;
        }
        q_property_set(drive->options, "file", volid);
    } else if (!check_is_volume(drive, error)) {
        return NULL;
    }
    /* What is not made here must be there already, and of a kind that fits. */
    g_autoptr(GuestVolume) volume = open_volume(set, drive, true, error);
    if (volume == NULL) {
        return NULL;
    }
    if (guest_drive_file(drive)[0] == '/') {
        return g_strdup(value);
    }
    g_autoptr(StorageVolume) stat = storage_volume_stat(set, guest_drive_file(drive), error);
    if (stat == NULL) {
        return NULL;
    }
    g_autofree char *size = q_size_text(stat->size_bytes);
    q_property_set(drive->options, "size", size);
    return q_property_string_text(drive->options);
}

/* ------------------------------------------------------------------ freeing */

static bool
free_one(StorageSet *set, CfsClient *cfs, uint32_t vmid, const char *volid,
         void (*say)(const char *line, gpointer data), gpointer data)
{
    g_autoptr(GError) error = NULL;

    if (guest_free_volume(set, cfs, vmid, volid, &error)
        || g_error_matches(error, Q_ERROR, Q_ERROR_NOT_FOUND)) {
        return true;
    }
    g_autofree char *line =
        g_strdup_printf("WARN: could not remove disk '%s': %s", volid, error->message);
    say(line, data);
    return false;
}

int
guest_disks_free(StorageSet *set, CfsClient *cfs, GPtrArray *volumes,
                 void (*say)(const char *line, gpointer data), gpointer data)
{
    int left = 0;

    for (guint i = 0; i < volumes->len; i++) {
        left += !free_one(set, cfs, 0, volumes->pdata[i], say, data);
    }
    return left;
}

bool
guest_disks_check_drop(StorageSet *set, CfsClient *cfs, uint32_t vmid, const GuestConfig *config,
                       GPtrArray *volumes, GError **error)
{
    VolumeRelease release = { .set = set, .cfs = cfs, .vmid = vmid, .others_only = true };
    g_autoptr(GPtrArray) keys = q_sorted_keys(guest_deletions(config));

    for (guint i = 0; i < keys->len; i++) {
        g_autofree char *volume = guest_volume_of(guest_config_main(config), keys->pdata[i]);
        bool forced = g_hash_table_lookup(guest_deletions(config), keys->pdata[i]) != NULL;

        if (forced && volume != NULL && guest_volume_is_owned(volume, vmid)
            && !volume_release_check_one(&release, volume, error)) {
            return false;
        }
    }
    return volume_release_check(&release, volumes, error);
}

char *
guest_disk_named(StorageSet *set, const GuestConfig *config, const char *volid, bool unused)
{
    g_autofree char *text = guest_config_text(config);
    g_autoptr(GPtrArray) references = guest_references(text, NULL);
    g_autoptr(VolumeResolver) resolver = volume_resolver_new(set);

    for (guint i = 0; i < references->len; i++) {
        const VolumeReference *reference = references->pdata[i];

        if ((unused || reference->use != VOLUME_USE_UNUSED)
            && volume_identity_overlaps(volume_resolve(resolver, volid),
                                        volume_resolve(resolver, reference->volume))) {
            return g_strdup(reference->volume);
        }
    }
    return NULL;
}

char *
guest_find_base(StorageSet *set, const char *volume)
{
    const char *name = strrchr(volume, '/') != NULL ? strrchr(volume, '/') : strchr(volume, ':');
    g_autofree char *base =
        g_str_has_prefix(name + 1, "vm-")
            ? g_strdup_printf("%.*sbase-%s", (int)(name + 1 - volume), volume, name + 4)
            : NULL;
    g_autoptr(StorageVolume) old = storage_volume_stat(set, volume, NULL);
    g_autoptr(StorageVolume) made =
        old == NULL && base != NULL ? storage_volume_stat(set, base, NULL) : NULL;

    return made != NULL ? g_steal_pointer(&base) : NULL;
}

bool
guest_disks_answer(StorageSet *set, const GuestSection *section, GError **error)
{
    g_autoptr(GPtrArray) keys = guest_section_keys(section);

    for (guint i = 0; i < keys->len; i++) {
        const char *key = keys->pdata[i];
        g_autofree char *volume = guest_volume_of(section, key);

        if (volume == NULL || g_str_has_prefix(key, "unused")) {
            continue;
        }
        g_autofree char *name = g_strndup(volume, strcspn(volume, ":"));
        Storage *storage = storage_get(set, name, NULL);
        if (storage != NULL && !storage_is_readable(storage) && !storage_activate(storage, error)) {
            return q_prefix_error(error, "%s: ", key);
        }
    }
    return true;
}
