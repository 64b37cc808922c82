#include "storage/image.h"
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/json.h"
#include "sys/process.h"

enum { LOOK_MS = 60000, CHECK_MS = 600000 };

/* Exit statuses of qemu-img check */
enum { CHECK_FINE = 0, CHECK_LEAKS = 3, CHECK_UNSUPPORTED = 63 };

void
storage_image_clear(StorageImage *image)
{
    g_free(image->format);
}

/* A text of a few lines can be a VMDK, also inside one that is empty otherwise: it names the files
 * that have the data. To tell of it QEMU opens them, and for some that is enough: a /dev/watchdog
 * that was opened resets its host. */
static bool
is_description(const char *path, const char *format)
{
    static const char none[8];
    char head[512] = "";
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t length = fd >= 0 ? read(fd, head, sizeof head - 1) : 0;

    if (fd >= 0) {
        close(fd);
    }
    if (format != NULL && strcmp(format, "vmdk") != 0) {
        return false;
    }
    if (length >= 20 && g_str_has_prefix(head, "KDMV")) {
        return memcmp(head + 12, none, sizeof none) == 0; /* its size */
    }
    return format != NULL
               ? !g_str_has_prefix(head, "COWD")
               : g_regex_match_simple("\\A(#.*\\R| *\\R)*version=", head, G_REGEX_RAW, 0);
}

/* QEMU may open a qcow2 image's external data file just to describe the image, so the header is
 * read here first: bit 2 of the incompatible features, a big-endian field at offset 72 in
 * version 3. */
static bool
has_data_file(const char *path, const char *format)
{
    unsigned char head[80] = { 0 };
    int fd = format == NULL || strcmp(format, "qcow2") == 0 ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    ssize_t length = fd >= 0 ? read(fd, head, sizeof head) : 0;

    if (fd >= 0) {
        close(fd);
    }
    return length == sizeof head && memcmp(head, "QFI\xfb", 4) == 0 && head[7] >= 3
           && (head[79] & 4) != 0;
}

static bool
refuse(const char *why, GError **error)
{
    return q_set_error(error, Q_ERROR_INVALID,
                       "the image %s: flatten it with qemu-img convert first", why);
}

static bool
check_alone(JsonObject *info, GError **error)
{
    JsonObject *specific = q_json_object(info, "format-specific");
    JsonObject *data = specific != NULL ? q_json_object(specific, "data") : NULL;

    if (json_object_has_member(info, "backing-filename")) {
        return refuse("has a backing file", error);
    }
    return data == NULL || !json_object_has_member(data, "data-file")
           || refuse("has an external data file", error);
}

/* The tables of an image say where its data ends; only the last cluster may be written in part. */
static bool
ends_early(const char *path, JsonObject *check, int64_t cluster_bytes)
{
    int64_t end = q_json_int(check, "image-end-offset", 0);
    struct stat file;

    return stat(path, &file) == 0 && S_ISREG(file.st_mode) && file.st_size <= end - cluster_bytes;
}

static bool
check_whole(const char *path, const char *format, int64_t cluster_bytes, GError **error)
{
    const char *const argv[] = { "qemu-img", "check", "--output=json", "-f", format, path, NULL };
    g_autofree char *out = NULL, *said = NULL;
    int status = q_run(argv, &(QRunOptions){ .timeout_ms = CHECK_MS }, &out, &said, error);

    if (status < 0 || status == CHECK_UNSUPPORTED) {
        return status > 0;
    }
    g_autoptr(JsonObject) check = q_json_parse_object(out, -1, NULL);
    return ((status == CHECK_FINE || status == CHECK_LEAKS) && check != NULL
            && !ends_early(path, check, cluster_bytes))
           || q_set_error(error, Q_ERROR_INVALID,
                          "the image is damaged or truncated (qemu-img check): was it transferred "
                          "completely?");
}

bool
storage_image_look(const char *path, const char *format, StorageImage *image, GError **error)
{
    const char *const argv[] = {
        "qemu-img", "info", "--output=json", path, format != NULL ? "-f" : NULL, format, NULL
    };
    g_autofree char *text = NULL;

    if (is_description(path, format) || has_data_file(path, format)) {
        return refuse("has an external data file", error);
    }
    g_autoptr(JsonObject) info =
        q_run_ok(argv, &(QRunOptions){ .timeout_ms = LOOK_MS }, &text, error)
            ? q_json_parse_object(text, -1, error)
            : NULL;

    if (info == NULL || !check_alone(info, error)) {
        return false;
    }
    const char *found = q_json_string(info, "format", "raw");
    if (!check_whole(path, found, q_json_int(info, "cluster-size", 65536), error)) {
        return false;
    }
    JsonArray *snapshots = q_json_array(info, "snapshots");
    image->snapshots = snapshots != NULL ? (int)json_array_get_length(snapshots) : 0;
    image->format = g_strdup(found);
    image->size_bytes = q_json_int(info, "virtual-size", 0);
    return true;
}
