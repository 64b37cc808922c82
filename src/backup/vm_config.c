#include "backup/vm_config.h"
#include <string.h>
#include "base/text_encoding.h"
#include "base/text_lines.h"
#include "guest/core/machine.h"
#include "guest/core/volumes.h"
#include "storage/core/volume_id.h"

#define MAP_PREFIX "#qmdump#map:"

bool
backup_key_is_drive(const char *name)
{
    const GuestKey *key = guest_key_find(name, NULL);

    return key != NULL
           && (guest_key_is_disk(key) || key->properties == guest_efidisk_rows
               || key->properties == guest_tpm_rows);
}

/* (transfer full) (nullable): "scsi0" of "scsi0: ..." */
static char *
line_key(const char *line)
{
    size_t length = strcspn(line, ":");

    return line[length] == ':' ? g_strndup(line, length) : NULL;
}

/* ------------------------------------------------------------------ backup */

static void
volume_free(gpointer data)
{
    BackupVolume *volume = data;

    g_free(volume->key);
    g_free(volume->volume);
    g_free(volume->format);
    g_free(volume);
}

/* Returns: (transfer full) (nullable) */
static BackupVolume *
volume_of(const GuestSection *section, const char *key)
{
    g_autoptr(QPropertyString) drive =
        backup_key_is_drive(key) ? guest_get_properties(section, key, NULL) : NULL;
    const char *file = drive != NULL ? q_property_get(drive, "file", "none") : "none";

    if (q_is_word_of("none cdrom", file) || guest_volume_is_cloudinit(file)
        || strcmp(q_property_get(drive, "media", "disk"), "cdrom") == 0) {
        return NULL;
    }
    const char *bios = guest_get(section, "bios");
    bool unused_efi = strcmp(key, "efidisk0") == 0 && !guest_is_arm(section)
                      && (bios == NULL || strcmp(bios, "seabios") == 0);
    BackupVolume *volume = g_new0(BackupVolume, 1);
    volume->key = g_strdup(key);
    volume->volume = g_strdup(file);
    volume->format = g_strdup(q_property_get(drive, "format", NULL));
    volume->included = !unused_efi && q_property_bool(drive, "backup", true);
    volume->reason = unused_efi         ? "efidisk but no OVMF BIOS"
                     : volume->included ? "backup=yes"
                                        : "backup=no";
    return volume;
}

GPtrArray *
backup_volumes(const GuestSection *section)
{
    GPtrArray *volumes = g_ptr_array_new_with_free_func(volume_free);
    g_autoptr(GPtrArray) keys = guest_section_keys(section);

    for (guint i = 0; i < keys->len; i++) {
        BackupVolume *volume = volume_of(section, keys->pdata[i]);

        if (volume != NULL) {
            g_ptr_array_add(volumes, volume);
        }
    }
    return volumes;
}

/* A restore refuses the values that `qm set` would, although a start tolerates some of them. */
static bool
is_restorable(const GuestSection *section, const char *name)
{
    const GuestKey *key = guest_key_find(name, NULL);
    const char *value = guest_get(section, name);

    if (value == NULL || key == NULL || q_is_word_of("meta vmgenid description cipassword", name)) {
        return value != NULL;
    }
    g_autofree char *checked = guest_key_check(key, value, Q_PROPERTY_STRICT, NULL);
    return checked != NULL;
}

bool
backup_check_drives(const char *text, const GuestSection *section, GError **error)
{
    g_auto(GStrv) lines = q_text_lines(text);

    for (char **line = lines; *line != NULL && g_strchug(*line)[0] != '['; line++) {
        g_autofree char *key = line_key(*line);

        if (key != NULL && backup_key_is_drive(key) && !is_restorable(section, key)) {
            return q_set_error(error, Q_ERROR_INVALID,
                               "cannot parse drive %s in the configuration: correct or remove it",
                               key);
        }
    }
    return true;
}

char *
backup_device_name(const char *key)
{
    return g_strdup_printf("drive-%s%s", key, strcmp(key, "tpmstate0") == 0 ? "-backup" : "");
}

/* Keys that describe the state of one VM, not what it is. */
static bool
is_transient(const char *name)
{
    const GuestKey *key = guest_key_find(name, NULL);

    return key != NULL
           && (q_is_word_of("lock unused", key->name)
               || (key->apply == GUEST_APPLY_INTERNAL && strcmp(name, "meta") != 0));
}

char *
backup_config_text(const GuestSection *section, GPtrArray *volumes)
{
    g_autoptr(GuestConfig) config = guest_config_parse(NULL);
    g_autoptr(GPtrArray) keys = guest_section_keys(section);

    for (guint i = 0; i < keys->len; i++) {
        /* Under an unknown key, a restore warns of the value and keeps it as a comment. */
        g_autofree char *key = g_strconcat(is_restorable(section, keys->pdata[i]) ? "" : "invalid-",
                                           keys->pdata[i], NULL);

        if (!is_transient(keys->pdata[i])) {
            guest_set(guest_config_main(config), key, guest_get(section, keys->pdata[i]));
        }
    }
    g_autofree char *main = guest_config_text(config);
    GString *text = g_string_new(main);
    for (guint i = 0; i < volumes->len; i++) {
        const BackupVolume *volume = volumes->pdata[i];
        g_autofree char *device = backup_device_name(volume->key);
        int storage_length = volume->volume[0] == '/' ? 0 : (int)strcspn(volume->volume, ":");

        if (volume->included) {
            g_string_append_printf(text, MAP_PREFIX "%s:%s:%.*s:%s:\n", volume->key, device,
                                   storage_length, volume->volume,
                                   volume->format != NULL ? volume->format : "raw");
        }
    }
    return g_string_free(text, FALSE);
}

/* ------------------------------------------------------------------ restore */

static char *
text_of(GBytes *content, const char *name, GError **error)
{
    gsize length = 0;
    const char *bytes = g_bytes_get_data(content, &length);

    if (length > 0 && memchr(bytes, '\0', length) != NULL) {
        q_set_error(error, Q_ERROR_INVALID, "'%s' in the archive is not text", name);
        return NULL;
    }
    return q_text_convert(bytes, length);
}

char *
backup_stored_config(const VmaHeader *header, GError **error)
{
    GBytes *content = vma_header_file(header, BACKUP_CONFIG_NAME);

    if (content == NULL) {
        q_set_error(error, Q_ERROR_INVALID, "the archive has no VM configuration");
        return NULL;
    }
    return text_of(content, BACKUP_CONFIG_NAME, error);
}

static void
disk_free(gpointer data)
{
    RestoreDisk *disk = data;

    g_free(disk->key);
    g_free(disk->storage);
    g_free(disk->format);
    g_free(disk);
}

void
restore_config_free(RestoreConfig *restore)
{
    if (restore != NULL) {
        guest_config_free(restore->config);
        g_ptr_array_unref(restore->disks);
        g_ptr_array_unref(restore->comments);
        g_ptr_array_unref(restore->warnings);
        g_free(restore->firewall);
        g_free(restore);
    }
}

RestoreDisk *
restore_config_disk(const RestoreConfig *restore, const char *key)
{
    for (guint i = 0; i < restore->disks->len; i++) {
        if (strcmp(((RestoreDisk *)restore->disks->pdata[i])->key, key) == 0) {
            return restore->disks->pdata[i];
        }
    }
    return NULL;
}

static bool
is_mapped(const RestoreConfig *restore, const VmaDevice *device)
{
    for (guint i = 0; i < restore->disks->len; i++) {
        if (((RestoreDisk *)restore->disks->pdata[i])->device == device) {
            return true;
        }
    }
    return false;
}

static const VmaDevice *
find_device(const VmaHeader *header, const char *name)
{
    for (guint i = 0; i < header->devices->len; i++) {
        if (strcmp(((VmaDevice *)header->devices->pdata[i])->name, name) == 0) {
            return header->devices->pdata[i];
        }
    }
    return NULL;
}

/* "KEY:DEVICE:STORAGE:FORMAT:" */
static bool
read_map_line(RestoreConfig *restore, const VmaHeader *header, const char *text, GError **error)
{
    g_auto(GStrv) fields = g_strsplit(text, ":", -1);

    if (g_strv_length(fields) != 5 || !backup_key_is_drive(fields[0])
        || (*fields[2] != '\0' && !storage_id_is_valid(fields[2]))
        || !q_matches("[a-z0-9]*", fields[3])) {
        g_autofree char *excerpt = q_text_excerpt(text), *shown = g_strescape(excerpt, NULL);

        return q_set_error(error, Q_ERROR_INVALID, "the archive has the invalid map line '%s'",
                           shown);
    }
    const VmaDevice *device = find_device(header, fields[1]);
    if (device == NULL) {
        return q_set_error(error, Q_ERROR_INVALID, "the archive has no device for disk %s",
                           fields[0]);
    }
    if (is_mapped(restore, device) || restore_config_disk(restore, fields[0]) != NULL) {
        return q_set_error(error, Q_ERROR_INVALID, "the archive maps disk %s or its device twice",
                           fields[0]);
    }
    RestoreDisk *disk = g_new0(RestoreDisk, 1);
    disk->device = device;
    disk->key = g_strdup(fields[0]);
    disk->storage = *fields[2] != '\0' ? g_strdup(fields[2]) : NULL;
    disk->format = *fields[3] != '\0' ? g_strdup(fields[3]) : NULL;
    g_ptr_array_add(restore->disks, disk);
    return true;
}

/* Each line is parsed alone, so that the parser keeps nothing verbatim. */
static void
read_key_line(RestoreConfig *restore, const char *line)
{
    g_autoptr(GuestConfig) parsed = guest_config_parse(line);
    g_autoptr(GPtrArray) keys = guest_section_keys(guest_config_main(parsed));
    g_autofree char *key = keys->len == 1 ? g_strdup(keys->pdata[0]) : line_key(line);
    /* A value that does not parse is kept, for the checks of the restore to refuse. */
    g_autofree char *value = keys->len == 1 ? g_strdup(guest_get(guest_config_main(parsed), key))
                             : key != NULL  ? g_strchug(g_strdup(line + strlen(key) + 1))
                                            : NULL;

    if (key == NULL || guest_key_find(key, NULL) == NULL) {
        g_autofree char *excerpt = q_text_excerpt(key != NULL ? key : line);
        g_autofree char *shown = g_strescape(excerpt, NULL);

        g_ptr_array_add(restore->comments, g_strdup(line));
        g_ptr_array_add(restore->warnings,
                        g_strdup_printf("unknown option '%s' is restored as a comment", shown));
    } else if (!is_transient(key) && (*value != '\0' || keys->len == 1)) {
        guest_set(guest_config_main(restore->config), key, value);
    }
}

static bool
read_lines(RestoreConfig *restore, const VmaHeader *header, const char *text, GError **error)
{
    g_auto(GStrv) lines = q_text_lines(text);
    g_autoptr(GString) description = g_string_new(NULL);
    bool in_section = false;

    for (char **each = lines; *each != NULL; each++) {
        const char *line = g_strchug(*each);

        in_section = in_section || *line == '[';
        if (g_str_has_prefix(line, MAP_PREFIX)) {
            if (!read_map_line(restore, header, line + strlen(MAP_PREFIX), error)) {
                return false;
            }
        } else if (in_section || *line == '\0' || g_str_has_prefix(line, "#qmdump#")
                   || g_str_has_prefix(line, "#vzdump#")) {
            continue;
        } else if (*line == '#') {
            g_string_append_printf(description, "%s\n", line + 1);
        } else {
            read_key_line(restore, line);
        }
    }
    g_autofree char *decoded = g_strchomp(guest_decode_text(description->str));
    if (*decoded != '\0') {
        guest_set(guest_config_main(restore->config), "description", decoded);
    }
    return true;
}

static bool
check_maps(const RestoreConfig *restore, const VmaHeader *header, GError **error)
{
    for (guint i = 0; i < header->devices->len; i++) {
        const VmaDevice *device = header->devices->pdata[i];

        if (!is_mapped(restore, device)) {
            return q_set_error(error, Q_ERROR_INVALID, "device '%s' of the archive has no map line",
                               device->name);
        }
    }
    for (guint i = 0; i < restore->disks->len; i++) {
        const char *key = ((RestoreDisk *)restore->disks->pdata[i])->key;
        BackupVolume *volume = volume_of(guest_config_main(restore->config), key);

        if (volume == NULL) {
            return q_set_error(error, Q_ERROR_INVALID,
                               "the archive has data for %s, but no valid disk of that name", key);
        }
        volume_free(volume);
    }
    return true;
}

static void
comment_out_excluded(RestoreConfig *restore)
{
    GuestSection *section = guest_config_main(restore->config);
    g_autoptr(GPtrArray) volumes = backup_volumes(section);

    for (guint i = 0; i < volumes->len; i++) {
        const BackupVolume *volume = volumes->pdata[i];

        if (!volume->included && restore_config_disk(restore, volume->key) == NULL) {
            g_ptr_array_add(restore->comments, g_strdup_printf("%s: %s", volume->key,
                                                               guest_get(section, volume->key)));
            guest_set(section, volume->key, NULL);
        }
    }
}

RestoreConfig *
restore_config_read(const VmaHeader *header, GError **error)
{
    g_autoptr(RestoreConfig) restore = g_new0(RestoreConfig, 1);
    g_autofree char *text = backup_stored_config(header, error);
    GBytes *firewall = vma_header_file(header, BACKUP_FIREWALL_NAME);

    restore->config = guest_config_parse(NULL);
    restore->disks = g_ptr_array_new_with_free_func(disk_free);
    restore->comments = g_ptr_array_new_with_free_func(g_free);
    restore->warnings = g_ptr_array_new_with_free_func(g_free);
    if (text == NULL || !read_lines(restore, header, text, error)
        || !check_maps(restore, header, error)) {
        return NULL;
    }
    comment_out_excluded(restore);
    restore->firewall = firewall != NULL ? text_of(firewall, BACKUP_FIREWALL_NAME, error) : NULL;
    return firewall == NULL || restore->firewall != NULL ? g_steal_pointer(&restore) : NULL;
}
