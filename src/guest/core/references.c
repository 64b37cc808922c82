#include "guest/core/references.h"
#include <string.h>
#include "base/property_string.h"
#include "base/text_lines.h"
#include "guest/core/line_faults.h"

#define VOLUME_KEYS "ide sata scsi virtio efidisk tpmstate unused vmstate cdrom rootfs mp"

static void
reference_free(gpointer data)
{
    VolumeReference *reference = data;

    g_free(reference->volume);
    g_free(reference->key);
    g_free(reference->snapshot);
    g_free(reference);
}

/* @place: all fields but the volume; its strings are copied */
static void
add(GPtrArray *references, const VolumeReference *place, const char *volume)
{
    VolumeReference *reference = g_memdup2(place, sizeof *place);

    reference->volume = g_strdup(volume);
    reference->key = g_strdup(place->key);
    reference->snapshot = g_strdup(place->snapshot);
    g_ptr_array_add(references, reference);
}

/* "S:100/base-100-disk-0.raw" of "S:100/base-100-disk-0.raw/101/vm-101-disk-0.qcow2", and
 * "S:base-100-disk-0" of "S:base-100-disk-0/vm-101-disk-0". Returns: (transfer full) (nullable) */
static char *
base_of(const char *volume)
{
    const char *colon = volume[0] != '/' ? strchr(volume, ':') : NULL;

    if (colon == NULL) {
        return NULL;
    }
    const char *name = colon + 1;
    size_t digits = strspn(name, "0123456789");
    if (digits > 0 && name[digits] == '/') {
        name += digits + 1;
    }
    const char *end = strchr(name, '/');
    return end != NULL && (g_str_has_prefix(name, "base-") || g_str_has_prefix(name, "basevol-"))
               ? g_strndup(volume, (size_t)(end - volume))
               : NULL;
}

static void
add_drive(GPtrArray *references, VolumeReference place, const char *value)
{
    size_t length = strlen(value);
    bool is_quoted = length >= 2 && value[0] == '"' && value[length - 1] == '"';
    g_autofree char *plain = is_quoted ? g_strndup(value + 1, length - 2) : g_strdup(value);
    g_auto(GStrv) options = g_strsplit(plain, ",", -1);
    const char *volume = NULL;

    for (int i = 0; options[i] != NULL; i++) {
        const char *option = g_strstrip(options[i]);
        char mark = option[strcspn(option, "=:/")];

        if (g_str_has_prefix(option, "file=") || g_str_has_prefix(option, "volume=")) {
            volume = strchr(option, '=') + 1;
        } else if (volume == NULL && (mark == ':' || mark == '/')) {
            volume = option;
        } else if (strcmp(option, "media=cdrom") == 0) {
            place.use = VOLUME_USE_CDROM;
        } else if (g_str_has_prefix(option, "shared=")) {
            q_parse_bool(option + strlen("shared="), &place.shared);
        }
    }
    if (volume == NULL) {
        return;
    }
    add(references, &place, volume);
    g_autofree char *base = base_of(volume);
    if (base != NULL) {
        place.use = VOLUME_USE_BASE;
        add(references, &place, base);
    }
}

/* " #" starts a comment or is a part of a file name: a volume of either reading is referenced. */
static void
add_both_readings(GPtrArray *references, VolumeReference place, const char *value)
{
    size_t length = 0;
    guint first = references->len;

    while (value[length] != '\0' && !(g_ascii_isspace(value[length]) && value[length + 1] == '#')) {
        length++;
    }
    g_autofree char *plain = g_strchomp(g_strndup(value, length));
    add_drive(references, place, plain);
    guint second = references->len;
    if (value[length] != '\0') {
        add_drive(references, place, value);
    }
    if (first < second && second < references->len
        && strcmp(((VolumeReference *)references->pdata[first])->volume,
                  ((VolumeReference *)references->pdata[second])->volume)
               == 0) {
        g_ptr_array_set_size(references, (gint)second);
    }
}

/* Absolute paths among extra QEMU arguments: "-drive file=/path,if=virtio", "-hda /path". */
static void
add_arguments(GPtrArray *references, const VolumeReference *place, const char *value)
{
    g_auto(GStrv) words = g_strsplit_set(value, " \t,=\"'", -1);

    for (int i = 0; words[i] != NULL; i++) {
        if (words[i][0] == '/') {
            add(references, place, words[i]);
        }
    }
}

static void
add_line(GPtrArray *references, VolumeReference place, const char *value)
{
    g_autofree char *family = g_strndup(place.key, strcspn(place.key, "0123456789"));

    if (strcmp(place.key, "args") == 0) {
        add_arguments(references, &place, value);
    } else if (family[0] != '\0' && q_is_word_of(VOLUME_KEYS, family)) {
        place.use = strcmp(family, "unused") == 0  ? VOLUME_USE_UNUSED
                    : strcmp(family, "cdrom") == 0 ? VOLUME_USE_CDROM
                                                   : VOLUME_USE_DISK;
        add_both_readings(references, place, value);
    }
}

GPtrArray *
guest_references(const char *text, bool *destroyed)
{
    GPtrArray *references = g_ptr_array_new_with_free_func(reference_free);
    g_auto(GStrv) lines = q_text_lines(text);
    VolumeReference place = { 0 };
    bool locked = false, special = false;

    for (int i = 0; lines[i] != NULL; i++) {
        char *line = lines[i] + strspn(lines[i], " \t");

        if (line[0] == '[') {
            line[strcspn(line, "]")] = '\0';
            special = strcmp(line + 1, "special:cloudinit") == 0;
            place.pending = g_ascii_strcasecmp(line + 1, "pending") == 0;
            place.snapshot = place.pending ? NULL : line + 1;
            continue;
        }
        /* Every spelling that the parser of a configuration accepts is a reference. */
        g_autofree char *stray = special || line[0] == '#' ? NULL : guest_line_volume(line);
        guint known = references->len;
        const char *value = special ? NULL : q_text_option_split(line);
        if (value != NULL) {
            place.key = line;
            if (strcmp(place.key, "lock") == 0 && !place.pending && place.snapshot == NULL) {
                locked = strcmp(value, "destroyed") == 0;
            }
            add_line(references, place, value);
        }
        if (stray != NULL && references->len == known
            && (value == NULL || !q_is_word_of("description args fleecing-images", line))) {
            place.key = (char *)"a faulty line";
            add_drive(references, place, stray);
        }
    }
    if (destroyed != NULL) {
        *destroyed = locked;
    }
    return references;
}

char *
volume_reference_describe(const VolumeReference *reference)
{
    const char *prefix = reference->use == VOLUME_USE_BASE ? "the base of " : "";

    return reference->snapshot != NULL
               ? g_strdup_printf("%ssnapshot %s", prefix, reference->snapshot)
               : g_strdup_printf("%s%s%s", prefix, reference->key,
                                 reference->pending ? " (pending)" : "");
}
