#include "base/image_address.h"
#include "guest/core/qemu_priv.h"
#include <string.h>
#include "guest/core/backing_node.h"
#include "guest/core/block_address.h"

/* ------------------------------------------------------------------ block nodes */

typedef struct {
    bool direct, no_flush, write_cache;
} CacheMode;

/* What a dead node still holds in its page cache reaches a shared disk after the recovered VM has
 * begun to write (S30). The cache of librbd ends with QEMU. The guest sees the same write cache in
 * both modes, so it migrates between them. */
const char *
guest_ha_cache(const GuestDrive *drive, const GuestVolume *volume)
{
    const char *cache = q_property_get(drive->options, "cache", "none");

    if (drive->cdrom || !volume->shared || q_is_word_of("none directsync", cache)) {
        return NULL;
    }
    if (g_str_has_prefix(volume->path, "rbd:")) {
        return strcmp(cache, "unsafe") == 0 ? "writeback" : NULL;
    }
    return strcmp(cache, "writethrough") == 0 ? "directsync" : "none";
}

static const char *
cache_name(QemuBuild *build, const GuestDrive *drive, const GuestVolume *volume)
{
    const char *given =
        q_property_get(drive->options, "cache", drive->cdrom ? "writeback" : "none");
    const char *safe = build->host->guarded ? guest_ha_cache(drive, volume) : NULL;

    if (safe == NULL) {
        return given;
    }
    qemu_note(build,
              GUEST_WARNING "%s: cache=%s on shared storage is not safe under HA, so the disk uses "
                            "cache=%s",
              drive->id, given, safe);
    return safe;
}

static bool
cache_mode(QemuBuild *build, const GuestDrive *drive, const GuestVolume *volume, CacheMode *mode,
           GError **error)
{
    const char *cache = cache_name(build, drive, volume);
    bool none = strcmp(cache, "none") == 0;
    bool directsync = strcmp(cache, "directsync") == 0;

    mode->direct = (none || directsync) && !volume->cached;
    mode->no_flush = strcmp(cache, "unsafe") == 0;
    mode->write_cache = !directsync && strcmp(cache, "writethrough") != 0;
    if (drive->cdrom) {
        return true;
    }
    if (build->host->guarded && volume->shared && volume->cached) {
        return q_set_error(
            error, Q_ERROR_INVALID,
            "%s: the shared storage does not support direct I/O (O_DIRECT), which HA needs",
            drive->id);
    }
    return true;
}

bool
guest_ha_replaces_aio(const GuestDrive *drive, const GuestVolume *volume)
{
    return strcmp(q_property_get(drive->options, "aio", ""), "io_uring") == 0 && volume->shared
           && g_str_has_prefix(volume->path, "/dev/") && !drive->cdrom
           && !q_property_bool(drive->options, "ro", false);
}

/* An io_uring request may still be on its way to the device when its process is gone; native and
 * threaded requests are waited for. So a guest that another node may take over uses no io_uring on
 * shared disks unless its user says so. Nor does any VM on a shared block device: it may be put
 * under HA while it runs, and the proof of its end (S30) cannot see such a request. There
 * HA overrides the user too. */
static const char *
aio_mode(QemuBuild *build, const GuestDrive *drive, const GuestVolume *volume, bool direct)
{
    const char *given = q_property_get(drive->options, "aio", NULL);
    bool is_device = g_str_has_prefix(volume->path, "/dev/");

    if (build->host->guarded && guest_ha_replaces_aio(drive, volume)) {
        const char *safe = direct ? "native" : "threads";

        qemu_note(build,
                  GUEST_WARNING "%s: aio=io_uring on a shared block device is not safe under HA, "
                                "so the disk uses aio=%s",
                  drive->id, safe);
        return safe;
    }
    if (given != NULL) {
        if (strcmp(given, "io_uring") == 0 && !build->host->io_uring) {
            qemu_note(build, "%s: aio=io_uring may hang with this node's QEMU or kernel",
                      drive->id);
        }
        return strcmp(given, "native") == 0 && !direct ? "threads" : given;
    }
    if (!build->host->io_uring || (volume->shared && (build->host->guarded || is_device))
        || volume->ring == GUEST_RING_HANGS || (volume->ring == GUEST_RING_DIRECT && !direct)) {
        /* In a file that grows, a native request waits for room, and with it the whole guest. */
        return direct && is_device ? "native" : "threads";
    }
    return "io_uring";
}

static JsonObject *
block_node(const char *driver, const char *kind, const GuestDrive *drive, const CacheMode *mode)
{
    JsonObject *node = json_object_new();
    JsonObject *cache = json_object_new();
    g_autofree char *name = g_strdup_printf("%s-%s", kind, drive->id);
    bool discard = strcmp(q_property_get(drive->options, "discard", "ignore"), "on") == 0;

    json_object_set_boolean_member(cache, "direct", mode->direct);
    json_object_set_boolean_member(cache, "no-flush", mode->no_flush);
    json_object_set_string_member(node, "driver", driver);
    json_object_set_string_member(node, "node-name", name);
    json_object_set_object_member(node, "cache", cache);
    json_object_set_string_member(node, "discard", discard && !drive->cdrom ? "unmap" : "ignore");
    json_object_set_boolean_member(node, "read-only",
                                   drive->cdrom || q_property_bool(drive->options, "ro", false));
    return node;
}

static const char *
detect_zeroes(const GuestDrive *drive)
{
    if (drive->cdrom || !q_property_bool(drive->options, "detect_zeroes", true)) {
        return "off";
    }
    return strcmp(q_property_get(drive->options, "discard", "ignore"), "on") == 0 ? "unmap" : "on";
}

/* The guest speaks SCSI to the device itself: what looks into its requests would be in the way. */
static bool
passes_through(const QemuBuild *build, const GuestDrive *drive)
{
    const GuestVolume *volume = g_hash_table_lookup(build->host->volumes, drive->id);

    /* An image takes no SCSI commands, and a logical volume would pass them to its whole disk. */
    return !drive->cdrom && strcmp(drive->bus, "scsi") == 0
           && q_property_bool(drive->options, "scsiblock", false) && volume != NULL
           && !volume->no_scsi
           && (g_str_has_prefix(guest_drive_file(drive), "/dev/")
               || g_str_has_prefix(volume->path, "/dev/disk/by-id/") /* a LUN of type iscsi */
               || g_str_has_prefix(volume->path, "iscsi://")
               || strstr(volume->path, "\"driver\":\"iscsi\"") != NULL);
}

/* Each drive has its own secret object, so that it is plugged and unplugged with the drive. */
static bool
set_address(QemuBuild *build, const GuestDrive *drive, JsonObject *node, const char *path,
            GError **error)
{
    g_autofree char *id = g_strdup_printf("secret-drive-%s", drive->id);
    g_autofree char *secret = q_image_address_secret(path, id);

    if (!guest_block_address(node, path, error)) {
        return false;
    }
    if (secret != NULL) {
        qemu_add(build, "-object", "%s", secret);
        json_object_set_string_member(node, "password-secret", id);
    }
    return true;
}

static bool
add_passthrough(QemuBuild *build, const GuestDrive *drive, const GuestVolume *volume,
                const CacheMode *mode, GError **error)
{
    g_autoptr(JsonObject) node = block_node("", "drive", drive, mode);

    if (!set_address(build, drive, node, volume->path, error)) {
        return q_prefix_error(error, "%s: ", drive->id);
    }
    if (volume->shared) {
        guest_block_disable_locks(node);
    }
    if (json_object_has_member(node, "filename")) {
        json_object_set_string_member(node, "aio", aio_mode(build, drive, volume, mode->direct));
    }
    g_autofree char *text = q_json_object_text(node, Q_JSON_COMPACT);
    qemu_add(build, "-blockdev", "%s", text);
    return true;
}

static bool
add_blockdev(QemuBuild *build, const GuestDrive *drive, const GuestVolume *volume,
             const CacheMode *mode, GError **error)
{
    g_autoptr(JsonObject) top = block_node("throttle", "drive", drive, mode);
    g_autoptr(JsonObject) file = block_node("", "file", drive, mode);
    JsonObject *format = block_node(volume->format, "format", drive, mode);
    g_autofree char *group = g_strdup_printf("throttle-drive-%s", drive->id);

    json_object_set_string_member(top, "throttle-group", group);
    json_object_set_object_member(top, "file", format);
    if (!set_address(build, drive, file, volume->path, error)) {
        return q_prefix_error(error, "%s: ", drive->id);
    }
    if (volume->shared) {
        guest_block_disable_locks(file);
    }
    if (json_object_has_member(file, "filename")) {
        json_object_set_string_member(file, "aio", aio_mode(build, drive, volume, mode->direct));
    }
    json_object_set_string_member(format, "detect-zeroes", detect_zeroes(drive));
    json_object_set_object_member(format, "file", g_steal_pointer(&file));
    if (volume->backing != NULL) {
        json_object_set_object_member(format, "backing",
                                      guest_backing_node(drive->id, volume->backing));
    }
    g_autofree char *text = q_json_object_text(top, Q_JSON_COMPACT);
    qemu_add(build, "-blockdev", "%s", text);
    return true;
}

/* Limits: ours in MiB/s and operations, QEMU's in bytes and operations, with bursts. */
static void
add_throttle(QemuBuild *build, const GuestDrive *drive)
{
    static const struct {
        const char *ours, *theirs;
    } kinds[] = {
        { "mbps", "bps-total" },  { "mbps_rd", "bps-read" },  { "mbps_wr", "bps-write" },
        { "iops", "iops-total" }, { "iops_rd", "iops-read" }, { "iops_wr", "iops-write" }
    };
    g_autoptr(JsonObject) group = json_object_new();
    JsonObject *limits = json_object_new();
    g_autofree char *id = g_strdup_printf("throttle-drive-%s", drive->id);

    for (size_t i = 0; i < G_N_ELEMENTS(kinds); i++) {
        bool is_bytes = i < 3;
        g_autofree char *max = g_strconcat(kinds[i].ours, "_max", NULL);
        g_autofree char *length =
            g_strdup_printf("%s%s_max_length", is_bytes ? "bps" : "iops", kinds[i].ours + 4);
        g_autofree char *max_name = g_strconcat(kinds[i].theirs, "-max", NULL);
        g_autofree char *length_name = g_strconcat(kinds[i].theirs, "-max-length", NULL);
        double scale = is_bytes ? 1048576 : 1;
        double value = q_property_number(drive->options, kinds[i].ours, 0);

        if (value <= 0) {
            continue;
        }
        json_object_set_int_member(limits, kinds[i].theirs, (int64_t)(value * scale));
        if (q_property_get(drive->options, max, NULL) != NULL) {
            json_object_set_int_member(
                limits, max_name, (int64_t)(q_property_number(drive->options, max, 0) * scale));
        }
        if (q_property_get(drive->options, length, NULL) != NULL) {
            json_object_set_int_member(limits, length_name,
                                       q_property_int(drive->options, length, 1));
        }
    }
    json_object_set_string_member(group, "qom-type", "throttle-group");
    json_object_set_string_member(group, "id", id);
    json_object_set_object_member(group, "limits", limits);
    g_autofree char *text = q_json_object_text(group, Q_JSON_COMPACT);
    qemu_add(build, "-object", "%s", text);
}

/* ------------------------------------------------------------------ controllers */

typedef struct {
    char *place;    /* "bus=scsihw0.0,channel=0,scsi-id=0,lun=3" */
    char *iothread; /* for the device itself, or NULL */
} Place;

static void
place_clear(Place *place)
{
    g_free(place->place);
    g_free(place->iothread);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Place, place_clear)

static void
add_controller_once(QemuBuild *build, const char *id, const char *device, const char *extra)
{
    if (!g_hash_table_contains(build->bridges, id)) {
        g_autofree char *address = qemu_address(build, id);

        qemu_add(build, "-device", "%s,id=%s,%s%s", device, id, address, extra);
        g_hash_table_add(build->bridges, g_strdup(id));
    }
}

static char *
add_iothread(QemuBuild *build, const char *owner)
{
    char *id = g_strdup_printf("iothread-%s", owner);

    qemu_add(build, "-object", "iothread,id=%s", id);
    return id;
}

static bool
place_scsi(QemuBuild *build, const GuestDrive *drive, Place *place, GError **error)
{
    const char *type = guest_get(build->section, "scsihw");
    int64_t queues = q_property_int(drive->options, "queues", 0);
    g_autofree char *extra =
        queues > 1 ? g_strdup_printf(",num_queues=%" G_GINT64_FORMAT, queues) : g_strdup("");
    bool threaded = q_property_bool(drive->options, "iothread", false);
    int n = drive->index;

    if (type == NULL || strcmp(type, "lsi") == 0 || strcmp(type, "lsi53c810") == 0) {
        g_autofree char *id = g_strdup_printf("scsihw%d", n / 7);

        add_controller_once(build, id, type != NULL ? type : "lsi", "");
        place->place = g_strdup_printf("bus=%s.0,scsi-id=%d", id, n % 7);
    } else if (strcmp(type, "pvscsi") == 0) {
        add_controller_once(build, "scsihw0", "pvscsi", "");
        place->place = g_strdup_printf("bus=scsihw0.0,scsi-id=%d", n);
    } else if (strcmp(type, "virtio-scsi-pci") == 0 || strcmp(type, "megasas") == 0) {
        add_controller_once(build, "scsihw0", type, strcmp(type, "megasas") == 0 ? "" : extra);
        place->place = g_strdup_printf("bus=scsihw0.0,channel=0,scsi-id=0,lun=%d", n);
    } else if (strcmp(type, "virtio-scsi-single") == 0) {
        g_autofree char *id = g_strdup_printf("virtioscsi%d", n);
        g_autofree char *thread = threaded ? add_iothread(build, id) : NULL;
        g_autofree char *options = g_strdup_printf("%s%s%s", thread != NULL ? ",iothread=" : "",
                                                   thread != NULL ? thread : "", extra);

        add_controller_once(build, id, "virtio-scsi-pci", options);
        place->place = g_strdup_printf("bus=%s.0,channel=0,scsi-id=0,lun=%d", id, n);
    } else {
        return q_set_error(error, Q_ERROR_INVALID, "scsihw: unknown controller '%s'", type);
    }
    if (threaded && g_strcmp0(type, "virtio-scsi-single") != 0) {
        qemu_note(build, "%s: iothread needs scsihw virtio-scsi-single and is ignored", drive->id);
    }
    return true;
}

static bool
place_drive(QemuBuild *build, const GuestDrive *drive, Place *place, GError **error)
{
    /* IDE: master and slave of two channels; q35 has six ports of one drive each. */
    static const char *const pc_ide[] = { "bus=ide.0,unit=0", "bus=ide.0,unit=1",
                                          "bus=ide.1,unit=0", "bus=ide.1,unit=1" };
    static const char *const q35_ide[] = { "bus=ide.0,unit=0", "bus=ide.2,unit=0",
                                           "bus=ide.1,unit=0", "bus=ide.3,unit=0" };

    if (strcmp(drive->bus, "scsi") == 0) {
        return place_scsi(build, drive, place, error);
    }
    if (strcmp(drive->bus, "ide") == 0) {
        place->place = g_strdup(build->machine.q35 ? q35_ide[drive->index] : pc_ide[drive->index]);
    } else if (strcmp(drive->bus, "sata") == 0) {
        add_controller_once(build, "ahci0", "ahci", ",multifunction=on");
        place->place = g_strdup_printf("bus=ahci0.%d", drive->index);
    } else {
        place->place = qemu_address(build, drive->id);
        if (q_property_bool(drive->options, "iothread", false)) {
            place->iothread = add_iothread(build, drive->id);
        }
    }
    return true;
}

/* ------------------------------------------------------------------ devices */

static const char *
device_name(const QemuBuild *build, const GuestDrive *drive)
{
    if (strcmp(drive->bus, "virtio") == 0) {
        return "virtio-blk-pci";
    }
    if (strcmp(drive->bus, "scsi") == 0) {
        return passes_through(build, drive) ? "scsi-block" : drive->cdrom ? "scsi-cd" : "scsi-hd";
    }
    return drive->cdrom ? "ide-cd" : "ide-hd";
}

static void
append_text(GString *out, const GuestDrive *drive, const char *option, const char *property)
{
    const char *value = q_property_get(drive->options, option, NULL);

    if (value != NULL) {
        g_autofree char *plain = g_uri_unescape_string(value, NULL);
        g_autofree char *doubled = qemu_comma(plain != NULL ? plain : value);
        g_string_append_printf(out, ",%s=%s", property, doubled);
    }
}

static void
append_disk_options(const QemuBuild *build, GString *out, const GuestDrive *drive,
                    const CacheMode *mode, bool may_be_suspended, bool is_overlay)
{
    bool is_scsi = strcmp(drive->bus, "scsi") == 0;
    bool is_virtio = strcmp(drive->bus, "virtio") == 0;
    bool is_itself =
        passes_through(build, drive); /* it has a serial number and a cache of its own */

    if (!is_itself) {
        append_text(out, drive, "serial", "serial");
    }
    if (!is_virtio && !is_itself) {
        append_text(out, drive, "wwn", "wwn");
        if (q_property_bool(drive->options, "ssd", false)) {
            g_string_append(out, ",rotation_rate=1");
        }
        if (is_scsi) {
            append_text(out, drive, "vendor", "vendor");
            append_text(out, drive, "product", "product");
        } else {
            append_text(out, drive, "model", "model");
        }
    }
    if (!is_itself) {
        g_string_append_printf(out, ",write-cache=%s", mode->write_cache ? "on" : "off");
    }
    /* A request fails while the backup below an overlay is not mounted, and is repeated later. */
    if (is_overlay) {
        g_string_append(out, ",werror=stop,rerror=stop");
        return;
    }
    /* A full or lost storage pauses the guest; an error would make it give up its file system. */
    g_string_append_printf(out, ",werror=%s", q_property_get(drive->options, "werror", "stop"));
    /* A read that timed out during an outage is repeated when the VM resumes (S55). */
    g_string_append_printf(
        out, ",rerror=%s",
        q_property_get(drive->options, "rerror", may_be_suspended ? "stop" : "report"));
}

static bool
add_drive(QemuBuild *build, const GuestDrive *drive, GError **error)
{
    const GuestVolume *volume = g_hash_table_lookup(build->host->volumes, drive->id);
    g_auto(Place) place = { 0 };
    g_autofree char *boot = qemu_boot_index(build, drive->id);
    g_autoptr(GString) device = g_string_new(device_name(build, drive));
    CacheMode mode;

    if (q_property_bool(drive->options, "snapshot", false)) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "%s: snapshot=1 would lose all writes at stop; take a snapshot instead",
                           drive->id);
    }
    if (!guest_drive_is_empty(drive) && volume == NULL) {
        return q_set_error(error, Q_ERROR_INVALID, "%s: the volume '%s' is not known", drive->id,
                           guest_drive_file(drive));
    }
    if (strcmp(guest_drive_file(drive), "none") == 0 && !drive->cdrom) {
        return q_set_error(error, Q_ERROR_INVALID, "%s: a disk needs a volume", drive->id);
    }
    if (!place_drive(build, drive, &place, error)) {
        return false;
    }
    g_string_append_printf(device, ",id=%s,%s", drive->id, place.place);
    if (volume != NULL) {
        if (!cache_mode(build, drive, volume, &mode, error)) {
            return false;
        }
        if (!passes_through(build, drive)) {
            add_throttle(build, drive);
        }
        if (passes_through(build, drive) ? !add_passthrough(build, drive, volume, &mode, error)
                                         : !add_blockdev(build, drive, volume, &mode, error)) {
            return false;
        }
        g_string_append_printf(device, ",drive=drive-%s", drive->id);
    }
    if (strcmp(drive->bus, "scsi") == 0 && !passes_through(build, drive)) {
        g_string_append_printf(device, ",device_id=drive-%s", drive->id);
    }
    if (place.iothread != NULL) {
        g_string_append_printf(device, ",iothread=%s", place.iothread);
    }
    if (!drive->cdrom) {
        append_disk_options(build, device, drive, &mode,
                            build->host->guarded && volume != NULL && volume->shared,
                            volume != NULL && volume->backing != NULL);
    }
    qemu_add(build, "-device", "%s%s", device->str, boot);
    return true;
}

bool
qemu_add_drives(QemuBuild *build, GError **error)
{
    for (guint i = 0; i < build->drives->len; i++) {
        if (!add_drive(build, build->drives->pdata[i], error)) {
            return false;
        }
    }
    return true;
}
