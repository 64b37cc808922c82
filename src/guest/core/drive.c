#include "guest/core/drive.h"
#include "guest/core/machine.h"
#include "guest/core/volumes.h"
#include <string.h>

static const char *const buses[] = { "ide", "scsi", "virtio",
                                     "sata" }; /* the order of disks everywhere */

void
guest_drive_free(GuestDrive *drive)
{
    if (drive != NULL) {
        g_free(drive->id);
        q_property_string_free(drive->options);
        g_free(drive);
    }
}

GuestDrive *
guest_drive_parse(const char *id, const char *value, GError **error)
{
    int index;
    const GuestKey *key = guest_key_find(id, &index);

    if (key == NULL || !guest_key_is_disk(key)) {
        q_set_error(error, Q_ERROR_INVALID, "'%s' is not a drive", id);
        return NULL;
    }
    QPropertyString *options =
        q_property_string_parse(guest_disk_rows, value, Q_PROPERTY_LENIENT, error);
    if (options == NULL) {
        q_prefix_error(error, "%s: ", id);
        return NULL;
    }
    GuestDrive *drive = g_new0(GuestDrive, 1);
    drive->id = g_strdup(id);
    drive->bus = key->name;
    drive->index = index;
    drive->options = options;
    /* "cdrom" is the host's drive: a CD also where nobody wrote media=cdrom. */
    drive->cdrom = strcmp(q_property_get(options, "media", "disk"), "cdrom") == 0
                   || strcmp(q_property_get(options, "file", ""), "cdrom") == 0;
    return drive;
}

GPtrArray *
guest_drives(const GuestSection *section, GError **error)
{
    g_autoptr(GPtrArray) drives = g_ptr_array_new_with_free_func((GDestroyNotify)guest_drive_free);

    for (size_t i = 0; i < G_N_ELEMENTS(buses); i++) {
        for (int n = 0; n < 31; n++) {
            /* This runs for every VM in each round of statistics, where printf is too slow. */
            char id[sizeof "virtio30"] = "", digits[] = { '0' + n / 10, '0' + n % 10, '\0' };

            g_stpcpy(g_stpcpy(id, buses[i]), digits + (n < 10));
            const char *value = guest_get(section, id);
            if (value != NULL && guest_key_find(id, NULL) != NULL) {
                GuestDrive *drive = guest_drive_parse(id, value, error);
                if (drive == NULL) {
                    return NULL;
                }
                g_ptr_array_add(drives, drive);
            }
        }
    }
    return g_steal_pointer(&drives);
}

const char *
guest_drive_file(const GuestDrive *drive)
{
    return q_property_get(drive->options, "file", "none");
}

bool
guest_drive_is_empty(const GuestDrive *drive)
{
    return drive->cdrom && q_is_word_of("none cdrom", guest_drive_file(drive));
}

bool
guest_drive_is_cloudinit(const GuestDrive *drive)
{
    return guest_volume_is_cloudinit(guest_drive_file(drive));
}

static void
image_free(gpointer data)
{
    GuestImage *image = data;

    g_free(image->key);
    g_free(image->volume);
    g_free(image);
}

static void
add_image(GPtrArray *images, const char *key, const char *volume, bool in_qemu)
{
    GuestImage *image = g_new0(GuestImage, 1);

    image->key = g_strdup(key);
    image->volume = g_strdup(volume);
    image->in_qemu = in_qemu;
    g_ptr_array_add(images, image);
}

bool
guest_key_is_in_qemu(const GuestSection *section, const char *key)
{
    return strcmp(key, "efidisk0") == 0
               ? guest_has_uefi(section)
               : !g_str_has_prefix(key, "unused") && !g_str_has_prefix(key, "tpmstate");
}

GPtrArray *
guest_images(const GuestSection *section)
{
    static const char *const others[] = { "efidisk0", "tpmstate0" };
    GPtrArray *images = g_ptr_array_new_with_free_func(image_free);
    g_autoptr(GPtrArray) drives = guest_drives(section, NULL);

    for (guint i = 0; drives != NULL && i < drives->len; i++) {
        const GuestDrive *drive = drives->pdata[i];

        if (!drive->cdrom) {
            add_image(images, drive->id, guest_drive_file(drive), true);
        }
    }
    for (size_t i = 0; i < G_N_ELEMENTS(others); i++) {
        g_autoptr(QPropertyString) string = guest_get_properties(section, others[i], NULL);

        if (string != NULL) {
            add_image(images, others[i], q_property_get(string, "file", ""),
                      guest_key_is_in_qemu(section, others[i]));
        }
    }
    return images;
}

/* ------------------------------------------------------------------ boot order */

static GuestDrive *
find_drive(GPtrArray *drives, const char *id)
{
    for (guint i = 0; i < drives->len; i++) {
        if (strcmp(((GuestDrive *)drives->pdata[i])->id, id) == 0) {
            return drives->pdata[i];
        }
    }
    return NULL;
}

static void
set_index(GHashTable *indexes, const char *id, int index)
{
    g_hash_table_insert(indexes, g_strdup(id), GINT_TO_POINTER(index));
}

static void
boot_by_order(const char *order, GHashTable *indexes)
{
    g_auto(GStrv) devices = g_strsplit(order, ";", -1);
    int index = 100;

    for (int i = 0; devices[i] != NULL; i++) {
        char *id = g_strstrip(devices[i]);

        if (*id != '\0' && !g_hash_table_contains(indexes, id)) {
            set_index(indexes, id, index++);
        }
    }
}

static void
boot_networks(const GuestSection *section, GHashTable *indexes, int index)
{
    for (int n = 0; n < 32; n++) {
        g_autofree char *id = g_strdup_printf("net%d", n);

        if (guest_get(section, id) != NULL) {
            set_index(indexes, id, index++);
        }
    }
}

/* Only the boot disk, after as many steps as there are disks before it. */
static void
boot_disk(const GuestSection *section, GPtrArray *drives, GHashTable *indexes, int index)
{
    const char *bootdisk = guest_get(section, "bootdisk");

    if (bootdisk == NULL || find_drive(drives, bootdisk) == NULL) {
        return;
    }
    for (guint i = 0; i < drives->len; i++) {
        const GuestDrive *drive = drives->pdata[i];

        if (strcmp(drive->id, bootdisk) == 0) {
            set_index(indexes, drive->id, index);
            return;
        }
        index += !drive->cdrom;
    }
}

static void
boot_by_letters(const GuestSection *section, const char *letters, GPtrArray *drives,
                GHashTable *indexes)
{
    for (int i = 0; letters[i] != '\0'; i++) {
        int index = (i + 1) * 100;

        switch (letters[i]) {
        case 'c':
            boot_disk(section, drives, indexes, index);
            break;
        case 'd':
            for (guint d = 0; d < drives->len; d++) {
                const GuestDrive *drive = drives->pdata[d];

                if (drive->cdrom) {
                    set_index(indexes, drive->id, index++);
                }
            }
            break;
        case 'n':
            boot_networks(section, indexes, index);
            break;
        default: /* 'a': there are no floppies, the letter only counts */
            break;
        }
    }
}

GHashTable *
guest_boot_indexes(const GuestSection *section, GPtrArray *drives, GError **error)
{
    g_autoptr(GHashTable) indexes = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    const char *boot = guest_get(section, "boot");

    if (boot != NULL && *boot == '\0') {
        return g_steal_pointer(&indexes); /* nothing shall be booted */
    }
    g_autoptr(QPropertyString) string = guest_get_properties(section, "boot", error);
    if (boot != NULL && string == NULL) {
        return NULL;
    }
    const char *order = string != NULL ? q_property_get(string, "order", NULL) : NULL;
    if (order != NULL) {
        boot_by_order(order, indexes);
    } else {
        const char *letters = string != NULL ? q_property_get(string, "legacy", "cdn") : "cdn";
        boot_by_letters(section, letters, drives, indexes);
    }
    return g_steal_pointer(&indexes);
}

char *
guest_boot_default(const GuestSection *section)
{
    g_autoptr(GPtrArray) drives = guest_drives(section, NULL);
    g_autoptr(GPtrArray) order = g_ptr_array_new_with_free_func(g_free);

    for (int cdrom = 0; cdrom < 2 && drives != NULL; cdrom++) {
        for (guint i = 0; i < drives->len; i++) {
            const GuestDrive *drive = drives->pdata[i];

            if (drive->cdrom == (cdrom == 1) && !guest_drive_is_cloudinit(drive)) {
                g_ptr_array_add(order, g_strdup(drive->id));
                break;
            }
        }
    }
    for (int n = 0; n < 32; n++) {
        g_autofree char *id = g_strdup_printf("net%d", n);

        if (guest_get(section, id) != NULL) {
            g_ptr_array_add(order, g_steal_pointer(&id));
            break;
        }
    }
    if (order->len == 0) {
        return NULL;
    }
    g_ptr_array_add(order, NULL);
    g_autofree char *list = g_strjoinv(";", (char **)order->pdata);
    return g_strdup_printf("order=%s", list);
}

/* The best of @drives, or NULL. @only_booted: not one that the firmware leaves alone. */
static const GuestDrive *
first_disk(const GuestSection *section, GPtrArray *drives, bool only_booted)
{
    g_autoptr(GHashTable) boot = drives != NULL ? guest_boot_indexes(section, drives, NULL) : NULL;
    const GuestDrive *found = NULL;
    int best = G_MAXINT;

    for (guint i = 0; drives != NULL && i < drives->len; i++) {
        const GuestDrive *drive = drives->pdata[i];
        int index = boot != NULL ? GPOINTER_TO_INT(g_hash_table_lookup(boot, drive->id)) : 0;
        int rank = index > 0 ? index : G_MAXINT - 1;

        if (!drive->cdrom && rank < best && (index > 0 || !only_booted)) {
            best = rank;
            found = drive;
        }
    }
    return found;
}

char *
guest_boot_disk(const GuestSection *section)
{
    g_autoptr(GPtrArray) drives = guest_drives(section, NULL);
    const GuestDrive *disk = first_disk(section, drives, true);

    return disk != NULL ? g_strdup(disk->id) : NULL;
}

int64_t
guest_boot_disk_bytes(const GuestSection *section)
{
    g_autoptr(GPtrArray) drives = guest_drives(section, NULL);
    const GuestDrive *disk = first_disk(section, drives, false);

    return disk != NULL ? q_property_int(disk->options, "size", 0) : 0;
}

bool
guest_has_cloudinit_drive(const GuestSection *section)
{
    g_autoptr(GPtrArray) drives = guest_drives(section, NULL);

    for (guint i = 0; drives != NULL && i < drives->len; i++) {
        if (guest_drive_is_cloudinit(drives->pdata[i])) {
            return true;
        }
    }
    return false;
}
