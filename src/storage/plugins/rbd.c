#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include "base/json.h"
#include "storage/core/block_name.h"
#include "storage/core/secret.h"
#include "storage/node/command.h"
#include "storage/plugins/plugin.h"
#include "storage/plugins/rbd_meta.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/paths.h"
#include "sys/process.h"

/*
 * Storage type rbd: images of a Ceph pool. QEMU opens them by librbd; with `krbd` the kernel maps
 * them. With `monhost` the cluster is an external one, with its files in priv/ceph; else it is this
 * cluster's own, described by /etc/pve/ceph.conf.
 */

#define TEMPLATE_SNAPSHOT "__base__"
#define CONF_DIR Q_RUN_DIR "/ceph"

enum {
    CONF_MAX_BYTES = 1024 * 1024,
    ATTRIBUTE_BYTES = 256,
    IDLE_UNMAP_MS = 5000,
    WATCHER_MS = 3000
};

/* Returns: (transfer full): the path of a file on this node that contains @text */
static char *
local_conf(const char *id, const char *text)
{
    char *path = g_strdup_printf(CONF_DIR "/%s.conf", id);
    g_autofree char *present = q_file_read(path, CONF_MAX_BYTES, NULL, NULL);

    /* After a failure, rbd() reports that the file is missing. */
    if (g_strcmp0(present, text) != 0 && q_file_make_dir(CONF_DIR, 0700, NULL)) {
        Q_BEST_EFFORT(q_file_write_atomic(path, text, strlen(text), 0600, NULL));
    }
    return path;
}

/* Proxmox VE passes the monitors on the command line, so its file lacks them or does not exist.
 * Returns: (transfer full): a file of this node with the monitors, followed by @given */
static char *
completed_conf(const QSection *section, const char *given)
{
    const char *id = q_section_id(section);
    g_autofree char *secret = storage_secret_path("rbd", "keyring", id);
    g_autofree char *keyring = g_strconcat("/etc/pve/", secret, NULL);
    bool has_key = access(keyring, F_OK) == 0 || strstr(given, "keyring") != NULL;
    g_autofree char *ours =
        storage_ceph_conf_text(id, q_section_get(section, "monhost", ""), has_key);
    g_autofree char *text = g_strconcat(ours, given, "\n", NULL);

    return local_conf(id, text);
}

/* An edit of storage.cfg by hand does not update the generated file, whose content is @text.
 * A mon_host that differs from the comment above it was edited too, and stays.
 * Returns: (transfer full): @text with the present monitors */
static char *
with_monitors(const QSection *section, const char *text)
{
    g_auto(GStrv) monitors = q_split_list(q_section_get(section, "monhost", ""));
    g_autofree char *hosts = g_strjoinv(",", monitors);
    g_autoptr(GRegex) value = g_regex_new("^# monhost (.*)\nmon_host = \\K\\1$",
                                          G_REGEX_MULTILINE | G_REGEX_RAW, 0, NULL);

    return g_regex_replace_literal(value, text, -1, 0, hosts, 0, NULL);
}

static char *
conf(const QSection *section)
{
    if (q_section_get(section, "monhost", NULL) == NULL) {
        return g_strdup("/etc/pve/ceph.conf");
    }
    g_autofree char *path = g_strdup_printf("/etc/pve/priv/ceph/%s.conf", q_section_id(section));
    g_autoptr(GError) error = NULL;
    g_autofree char *text = q_file_read(path, CONF_MAX_BYTES, NULL, &error);
    bool is_incomplete = text != NULL ? !g_regex_match_simple("^\\s*mon[ _-]+(host|addr)", text,
                                                              G_REGEX_MULTILINE | G_REGEX_RAW, 0)
                                      : error->code == Q_ERROR_NOT_FOUND;

    if (is_incomplete) {
        return completed_conf(section, text != NULL ? text : "");
    }
    g_autofree char *updated =
        text != NULL && storage_ceph_conf_is_ours(text) ? with_monitors(section, text) : NULL;
    return updated != NULL && strcmp(updated, text) != 0
               ? local_conf(q_section_id(section), updated)
               : g_steal_pointer(&path);
}

static const char *
user(const QSection *section)
{
    return q_section_get(section, "username", "admin");
}

static bool
by_kernel(const QSection *section)
{
    return q_section_get_bool(section, "krbd", false);
}

/* "rbd", "rbd/namespace" */
static char *
where(const QSection *section)
{
    const char *pool = q_section_get(section, "pool", "rbd");
    const char *namespace = q_section_get(section, "namespace", NULL);

    return namespace != NULL ? g_strdup_printf("%s/%s", pool, namespace) : g_strdup(pool);
}

/* "rbd/vm-101-disk-0[@SNAPSHOT]"; a clone's base is not part of it */
static char *
image(const QSection *section, const char *name, const char *snapshot)
{
    g_autofree char *in = where(section);
    const char *slash = strchr(name, '/');

    return g_strconcat(in, "/", slash != NULL ? slash + 1 : name, snapshot != NULL ? "@" : NULL,
                       snapshot, NULL);
}

/* rbd WORD…: up to five of them. Listing and removing take as long as the pool or image is large.
 */
static bool
rbd(const QSection *section, char **out, GError **error, const char *a, const char *b,
    const char *c, const char *d, const char *e)
{
    g_autofree char *file = conf(section);
    g_autoptr(GError) why = NULL;
    const char *const argv[] = { "rbd", "-c", file, "--id", user(section), a, b, c, d, e, NULL };

    if (storage_command_argv(argv, out, &why)) {
        return true;
    }
    if (access(file, R_OK) != 0) {
        return q_set_error(error, Q_ERROR_NOT_FOUND,
                           "there is no '%s': add the storage with --monhost and --keyring, or put "
                           "the cluster's ceph.conf there",
                           file);
    }
    g_propagate_error(error, g_steal_pointer(&why));
    return false;
}

/* ------------------------------------------------------------------ state and names */

/* librbd connects for each use. */
static bool
rbd_activate(const QSection *section, GError **error)
{
    return true;
}

/* `ceph df` knows better what is left for a pool, but takes seconds; `rados` tells of bytes on
 * disks, all copies together. */
static void
fill_status(JsonObject *answer, JsonObject *pool, StorageStatus *status)
{
    int64_t objects = q_json_int(pool, "num_objects", 0);
    int64_t copies = objects > 0 ? MAX(1, q_json_int(pool, "num_object_copies", 0) / objects) : 1;

    status->active = true;
    status->used_bytes = q_json_int(pool, "size_bytes", 0) / copies;
    status->avail_bytes = q_json_int(answer, "total_avail", 0) * 1024 / copies;
    status->total_bytes = status->used_bytes + status->avail_bytes;
}

static void
rbd_status(const QSection *section, StorageStatus *status)
{
    g_autofree char *file = conf(section), *text = NULL;
    g_autoptr(GError) error = NULL;
    g_autoptr(JsonObject) answer = storage_command(&text, &error, "rados", "-c", file, "--id",
                                                   user(section), "df", "--format", "json", NULL)
                                       ? q_json_parse_object(text, -1, &error)
                                       : NULL;
    JsonArray *pools = answer != NULL ? q_json_array(answer, "pools") : NULL;

    for (guint i = 0; pools != NULL && i < json_array_get_length(pools); i++) {
        JsonObject *pool = json_array_get_object_element(pools, i);

        if (strcmp(q_json_string(pool, "name", ""), q_section_get(section, "pool", "rbd")) == 0) {
            fill_status(answer, pool, status);
            return;
        }
    }
    status->why = g_strdup(error != NULL ? error->message : "there is no such pool");
}

static char *
rbd_path(const QSection *section, const char *name, char **format, uint32_t *vmid, char **content,
         GError **error)
{
    g_auto(BlockName) parsed = { 0 };

    if (!block_name_describe(name, &parsed, format, vmid, content, error)) {
        return NULL;
    }
    g_autofree char *what = image(section, name, NULL);
    g_autofree char *file = conf(section);
    return by_kernel(section) ? g_strconcat("/dev/rbd/", what, NULL)
                              : g_strdup_printf("rbd:%s:conf=%s:id=%s", what, file, user(section));
}

static StorageVolume *
describe(const QSection *section, const BlockName *name, JsonObject *row)
{
    JsonObject *parent = q_json_object(row, "parent");
    const char *base = parent != NULL ? q_json_string(parent, "image", "") : "";

    return storage_raw_volume(section, g_str_has_prefix(base, "base-") ? base : NULL, name->name,
                              name->vmid, q_json_int(row, "size", 0));
}

/* The result of `rbd @verb @what [@option]`, a list. */
static JsonArray *
read_rows(const QSection *section, const char *verb, const char *what, const char *option,
          GError **error)
{
    g_autofree char *text = NULL;
    g_autoptr(JsonNode) answer = rbd(section, &text, error, verb, what, "--format", "json", option)
                                     ? q_json_parse(text, -1, error)
                                     : NULL;

    if (answer != NULL && !JSON_NODE_HOLDS_ARRAY(answer)) {
        q_set_error(error, Q_ERROR_IO, "'rbd %s' returned no list", verb);
        return NULL;
    }
    return answer != NULL ? json_node_dup_array(answer) : NULL;
}

static JsonArray *
read_names(const QSection *section, GError **error)
{
    g_autofree char *in = where(section);

    return read_rows(section, "ls", in, NULL, error);
}

/* A missing pool has the same exit status. */
static bool
is_missing_image(const GError *error)
{
    return strstr(q_error_quote(error), "error opening image") != NULL
           && strstr(q_error_quote(error), ": (2) ") != NULL;
}

/* @volume: (out): NULL if there is no such image */
static bool
find_image(const QSection *section, const BlockName *name, StorageVolume **volume, GError **error)
{
    g_autofree char *what = image(section, name->name, NULL), *text = NULL;
    g_autoptr(GError) cause = NULL;
    g_autoptr(JsonObject) info = rbd(section, &text, &cause, "info", what, "--format", "json", NULL)
                                     ? q_json_parse_object(text, -1, &cause)
                                     : NULL;

    *volume = info != NULL ? describe(section, name, info) : NULL;
    return info != NULL || is_missing_image(cause) || q_propagate_error(error, &cause);
}

/* `rbd ls -l` opens every image of the pool. */
static bool
list_of_vm(const QSection *section, uint32_t vmid, GPtrArray *volumes, GError **error)
{
    g_autoptr(JsonArray) names = read_names(section, error);

    for (guint i = 0; names != NULL && i < json_array_get_length(names); i++) {
        g_auto(BlockName) name = { 0 };
        StorageVolume *volume = NULL;

        if (block_name_parse(q_json_string_at(names, i), &name, NULL) && name.vmid == vmid
            && !find_image(section, &name, &volume, error)) {
            return false;
        }
        if (volume != NULL) {
            g_ptr_array_add(volumes, volume);
        }
    }
    return names != NULL;
}

static bool
rbd_list(const QSection *section, const char *content, uint32_t vmid, GPtrArray *volumes,
         GError **error)
{
    if (content != NULL && strcmp(content, "images") != 0) {
        return true;
    }
    if (vmid != 0) {
        return list_of_vm(section, vmid, volumes, error);
    }
    g_autofree char *in = where(section);
    g_autoptr(JsonArray) rows = read_rows(section, "ls", in, "-l", error);
    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        g_auto(BlockName) name = { 0 };

        if (!json_object_has_member(row, "snapshot")
            && block_name_parse(q_json_string(row, "image", ""), &name, NULL)) {
            g_ptr_array_add(volumes, describe(section, &name, row));
        }
    }
    return rows != NULL;
}

static StorageVolume *
rbd_stat(const QSection *section, const char *name, GError **error)
{
    g_autofree char *volid = g_strdup_printf("%s:%s", q_section_id(section), name);
    g_auto(BlockName) parsed = { 0 };
    g_autoptr(StorageVolume) volume = NULL;

    if (block_name_parse(name, &parsed, NULL) && !find_image(section, &parsed, &volume, error)) {
        return NULL;
    }
    if (volume == NULL || strcmp(volume->volid, volid) != 0) {
        q_set_error(error, Q_ERROR_NOT_FOUND, "volume '%s' does not exist", volid);
        return NULL;
    }
    return g_steal_pointer(&volume);
}

bool
rbd_meta_set(const QSection *section, const char *name, const char *key, const char *value,
             GError **error)
{
    g_autofree char *what = image(section, name, NULL);

    return rbd(section, NULL, error, "image-meta", "set", what, key, value);
}

char *
rbd_meta_get(const QSection *section, const char *name, const char *key)
{
    g_autofree char *what = image(section, name, NULL), *value = NULL;

    return rbd(section, &value, NULL, "image-meta", "get", what, key, NULL)
               ? g_steal_pointer(&value)
               : NULL;
}

static bool
rbd_check_unused(const QSection *section, const char *name, GError **error)
{
    g_autofree char *what = image(section, name, NULL), *base = g_path_get_basename(name);
    g_autoptr(GError) cause = NULL;
    g_autoptr(JsonArray) clones = read_rows(section, "children", what, NULL, &cause);

    if (clones == NULL) {
        return is_missing_image(cause) || q_propagate_error(error, &cause);
    }
    return json_array_get_length(clones) == 0
           || q_set_error(error, Q_ERROR_BUSY,
                          "base volume '%s:%s' is still in use by linked clones: '%s:%s/%s'",
                          q_section_id(section), name, q_section_id(section), base,
                          q_json_string(json_array_get_object_element(clones, 0), "image", ""));
}

/* ------------------------------------------------------------------ the kernel's mappings */

/* The link keeps the name that an image had when it was mapped, and does not name its cluster. */
static char *
link_of(const QSection *section, const char *name)
{
    g_autofree char *what = image(section, name, NULL);

    return g_strconcat("/dev/rbd/", what, NULL);
}

/* Source: the kernel's Documentation/ABI/testing/sysfs-bus-rbd. Returns: (nullable) */
static char *
mapping_attribute(const char *link, const char *attribute)
{
    g_autofree char *device = realpath(link, NULL);
    g_autofree char *path =
        device != NULL && q_matches("/dev/rbd\\d+", device)
            ? g_strdup_printf("/sys/bus/rbd/devices/%s/%s", device + strlen("/dev/rbd"), attribute)
            : NULL;
    char *text = path != NULL ? q_file_read(path, ATTRIBUTE_BYTES, NULL, NULL) : NULL;

    return text != NULL ? g_strchomp(text) : NULL;
}

/* (transfer full) (nullable): the result of `rbd @verb IMAGE` */
static JsonObject *
describe_image(const QSection *section, const char *verb, const char *name)
{
    g_autofree char *what = image(section, name, NULL), *text = NULL;

    return rbd(section, &text, NULL, verb, what, "--format", "json", NULL)
               ? q_json_parse_object(text, -1, NULL)
               : NULL;
}

/* The number of the mapping's client in the cluster; 0 without a mapping. */
static int64_t
client_of(const char *link)
{
    g_autofree char *client = mapping_attribute(link, "client_id"); /* "client4711" */

    return client != NULL ? g_ascii_strtoll(client + strcspn(client, G_CSET_DIGITS), NULL, 10) : 0;
}

/* A client that was blocklisted has lost its watch, and fails all I/O until it is unmapped. */
static bool
is_watching(const QSection *section, const char *name, const char *link)
{
    g_autoptr(JsonObject) status = describe_image(section, "status", name);
    JsonArray *watchers = status != NULL ? q_json_array(status, "watchers") : NULL;
    int64_t client = client_of(link);

    for (guint i = 0; watchers != NULL && i < json_array_get_length(watchers); i++) {
        if (q_json_int(json_array_get_object_element(watchers, i), "client", -1) == client) {
            return true;
        }
    }
    return false;
}

static bool
is_mapping_of(const QSection *section, const char *name, const char *link)
{
    g_autofree char *id = mapping_attribute(link, "image_id");
    g_autofree char *cluster = mapping_attribute(link, "cluster_fsid");
    g_autofree char *file = conf(section), *fsid = NULL;

    if (id == NULL || cluster == NULL
        || !storage_command(&fsid, NULL, "ceph", "-c", file, "--id", user(section), "fsid", NULL)) {
        return false;
    }
    g_autoptr(JsonObject) info = describe_image(section, "info", name);
    return info != NULL && strcmp(q_json_string(info, "id", ""), id) == 0
           && strcmp(g_strchomp(fsid), cluster) == 0;
}

/* The kernel refuses while the device is open. Also without `krbd`, which may have been set before.
 */
static bool
unmap(const QSection *section, const char *name, GError **error)
{
    g_autofree char *link = link_of(section, name);

    return access(link, F_OK) != 0 || rbd(section, NULL, error, "unmap", link, NULL, NULL, NULL)
           || q_prefix_error(error, "cannot remove the mapping %s: ", link);
}

static bool
rbd_open_volume(const QSection *section, const char *name, GError **error)
{
    g_autofree char *path = rbd_path(section, name, NULL, NULL, NULL, error);
    g_autofree char *what = image(section, name, NULL);

    if (path == NULL || !by_kernel(section)) {
        return path != NULL;
    }
    /* With a client of its own, blocklisting one mapping leaves the node's other images alone. */
    g_autofree char *file = conf(section);
    const char *const argv[] = { "rbd", "-c", file,      "--id", user(section),
                                 "map", "-o", "noshare", what,   NULL };
    return (access(path, F_OK) == 0 && is_mapping_of(section, name, path)
            && is_watching(section, name, path))
           || (unmap(section, name, error)
               && storage_run_for_node(argv, STORAGE_COMMAND_MS, error));
}

/* With a short limit, as the cluster may be unreachable: rbd_open_volume() checks what stays. */
static void
rbd_close(const QSection *section, uint32_t vmid, const char *name)
{
    g_autofree char *in = where(section), *directory = g_strconcat("/dev/rbd/", in, NULL);
    g_autofree char *pattern =
        name == NULL ? g_strdup_printf("vm-%u-*", vmid) : g_path_get_basename(name);
    g_autoptr(GPtrArray) names = q_dir_names(directory, pattern);

    for (guint i = 0; i < names->len; i++) {
        g_autofree char *link = link_of(section, names->pdata[i]);
        const char *const argv[] = { "rbd", "-c", "/dev/null", "unmap", link, NULL };
        g_autoptr(GError) error = NULL;

        if (strstr(names->pdata[i], "-part") == NULL
            && !q_run_ok(argv, &(QRunOptions){ .timeout_ms = IDLE_UNMAP_MS }, NULL, &error)) {
            q_debug("%s stays mapped: %s", link, error->message);
        }
    }
}

/* A notification is answered when each watcher has acknowledged it. */
static bool
has_dead_watcher(const QSection *section, const char *name)
{
    g_autoptr(JsonObject) info = describe_image(section, "info", name);
    g_autofree char *header =
        g_strconcat("rbd_header.", info != NULL ? q_json_string(info, "id", "") : "", NULL);
    g_autofree char *file = conf(section), *out = NULL;
    g_autofree char *space =
        g_strconcat("--namespace=", q_section_get(section, "namespace", ""), NULL);
    const char *const argv[] = { "rados",
                                 "-c",
                                 file,
                                 "--id",
                                 user(section),
                                 "-p",
                                 q_section_get(section, "pool", "rbd"),
                                 "notify",
                                 header,
                                 "",
                                 q_section_get(section, "namespace", NULL) != NULL ? space : NULL,
                                 NULL };
    g_autoptr(GError) error = NULL;

    return info != NULL && !q_run_ok(argv, &(QRunOptions){ .timeout_ms = WATCHER_MS }, &out, &error)
           && error->code == Q_ERROR_TIMEOUT;
}

/* Only the automatic lock is broken, never one that an administrator has taken. A kernel client
 * that responds hands the lock over itself; if an earlier release has mapped the image, that client
 * also serves the other VMs of its node. The kernel's lock cookies start at 0xffff << 48. */
static bool
must_break(const QSection *section, const char *name, JsonObject *lock)
{
    const char *id = q_json_string(lock, "id", "");
    g_autofree char *link = link_of(section, name);
    g_autofree char *own = g_strdup_printf("client.%" G_GINT64_FORMAT, client_of(link));

    if (!g_str_has_prefix(id, "auto ") || strcmp(q_json_string(lock, "locker", ""), own) == 0) {
        return false;
    }
    return g_ascii_strtoull(id + strlen("auto "), NULL, 10) >> 48 != 0xffff
           || has_dead_watcher(section, name);
}

/* A client that died with its node keeps its lock for 30 s. Breaking the lock blocklists the
 * client, so none of its writes can arrive later. */
static bool
rbd_take(const QSection *section, const char *name, GError **error)
{
    g_autofree char *what = image(section, name, NULL), *text = NULL;
    g_autoptr(JsonNode) answer = NULL;
    JsonArray *locks = NULL;

    answer = rbd(section, &text, error, "lock", "ls", what, "--format", "json")
                 ? q_json_parse(text, -1, error)
                 : NULL;
    locks = answer != NULL && JSON_NODE_HOLDS_ARRAY(answer) ? json_node_get_array(answer) : NULL;
    for (guint i = 0; locks != NULL && i < json_array_get_length(locks); i++) {
        JsonObject *lock = json_array_get_object_element(locks, i);
        const char *id = q_json_string(lock, "id", "");

        if (must_break(section, name, lock)
            && !rbd(section, NULL, error, "lock", "rm", what, id,
                    q_json_string(lock, "locker", ""))) {
            return false;
        }
    }
    return answer != NULL;
}

/* ------------------------------------------------------------------ making and removing */

static char *
choose(const QSection *section, uint32_t vmid, const char *wanted, GError **error)
{
    g_autoptr(JsonArray) rows = read_names(section, error);
    g_autoptr(GPtrArray) used = g_ptr_array_new();

    if (rows == NULL) {
        return NULL;
    }
    for (guint i = 0; i < json_array_get_length(rows); i++) {
        g_ptr_array_add(used, (gpointer)q_json_string_at(rows, i));
    }
    return block_name_choose(used, vmid, wanted, error);
}

static char *
whole_mib(uint64_t size_bytes)
{
    return g_strdup_printf("%" G_GUINT64_FORMAT, (size_bytes + (1 << 20) - 1) >> 20);
}

static char *
rbd_reserve(const QSection *section, uint32_t vmid, const char *wanted, const char *format,
            uint64_t size_bytes, GError **error)
{
    const char *data_pool = q_section_get(section, "data-pool", NULL);
    g_autofree char *data = data_pool != NULL ? g_strconcat("--data-pool=", data_pool, NULL) : NULL;
    g_autofree char *size = whole_mib(size_bytes);

    if (strcmp(format, "raw") != 0) {
        q_set_error(error, Q_ERROR_INVALID, "unsupported format '%s'", format);
        return NULL;
    }
    g_autofree char *name = choose(section, vmid, wanted, error);
    g_autofree char *what = name != NULL ? image(section, name, NULL) : NULL;
    return what != NULL && rbd(section, NULL, error, "create", "--size", size, what, data)
               ? g_steal_pointer(&name)
               : NULL;
}

static bool
rbd_free(const QSection *section, const char *name, GError **error)
{
    g_autofree char *what = image(section, name, NULL);
    g_autofree char *base = image(section, name, TEMPLATE_SNAPSHOT);
    g_auto(BlockName) parsed = { 0 };

    if (!block_name_parse(name, &parsed, error)
        || (parsed.is_base && !rbd_check_unused(section, name, error))) {
        return false;
    }
    if (parsed.is_base) {
        rbd(section, NULL, NULL, "snap", "unprotect", base, NULL, NULL);
    }
    unmap(section, name, NULL);
    return rbd(section, NULL, error, "snap", "purge", what, "--no-progress", NULL)
           && rbd(section, NULL, error, "rm", what, "--no-progress", NULL, NULL);
}

static bool
rbd_resize(const QSection *section, const char *name, uint64_t size_bytes, GError **error)
{
    g_autofree char *what = image(section, name, NULL);
    g_autofree char *size = whole_mib(size_bytes);

    return rbd(section, NULL, error, "resize", "--size", size, what, "--no-progress");
}

/* ------------------------------------------------------------------ snapshots */

static bool
rbd_snapshots(const QSection *section, const char *name, GPtrArray *found, GError **error)
{
    g_autofree char *what = image(section, name, NULL), *text = NULL;
    g_autoptr(JsonNode) answer = rbd(section, &text, error, "snap", "ls", what, "--format", "json")
                                     ? q_json_parse(text, -1, error)
                                     : NULL;
    JsonArray *rows =
        answer != NULL && JSON_NODE_HOLDS_ARRAY(answer) ? json_node_get_array(answer) : NULL;

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        StorageSnapshot *snapshot = g_new0(StorageSnapshot, 1);

        snapshot->name =
            g_strdup(q_json_string(json_array_get_object_element(rows, i), "name", ""));
        snapshot->order = q_json_int(json_array_get_object_element(rows, i), "id", 0);
        g_ptr_array_add(found, snapshot); /* by id: oldest first */
    }
    return rows != NULL;
}

static bool
snap(const QSection *section, const char *verb, const char *name, const char *snapshot,
     GError **error)
{
    g_autofree char *what = image(section, name, snapshot);

    return rbd(section, NULL, error, "snap", verb, what, "--no-progress", NULL);
}

static bool
rbd_snapshot(const QSection *section, const char *name, const char *snapshot, GError **error)
{
    return snap(section, "create", name, snapshot, error);
}

static bool
rbd_snapshot_remove(const QSection *section, const char *name, const char *snapshot, GError **error)
{
    return snap(section, "rm", name, snapshot, error);
}

static bool
rbd_rollback(const QSection *section, const char *name, const char *snapshot, GError **error)
{
    g_autofree char *what = image(section, name, snapshot), *file = conf(section);
    const char *const argv[] = { "rbd",  "-c",       file, "--id",          user(section),
                                 "snap", "rollback", what, "--no-progress", NULL };

    /* It writes the whole image anew, however long that takes: half of it is no disk. */
    return q_run_ok(argv, NULL, NULL, error);
}

static char *
rbd_open_snapshot(const QSection *section, const char *name, const char *snapshot, char **inside,
                  GError **error)
{
    g_autofree char *what = image(section, name, snapshot);
    g_autofree char *file = conf(section);

    return g_strdup_printf("rbd:%s:conf=%s:id=%s", what, file, user(section));
}

/* ------------------------------------------------------------------ templates, clones, names */

static char *
rbd_rename(const QSection *section, const char *name, uint32_t vmid, const char *wanted,
           GError **error)
{
    g_autofree char *given = choose(section, vmid, wanted, error);

    if (given == NULL) {
        return NULL;
    }
    g_autofree char *from = image(section, name, NULL), *to = image(section, given, NULL);
    return unmap(section, name, error) && rbd(section, NULL, error, "mv", from, to, NULL, NULL)
               ? block_name_renamed(name, given)
               : NULL;
}

static char *
rbd_make_template(const QSection *section, const char *name, GError **error)
{
    g_autofree char *base = block_name_of_template(name, error);

    if (base == NULL) {
        return NULL;
    }
    g_autofree char *from = image(section, name, NULL), *to = image(section, base, NULL);
    g_autofree char *snapshot = image(section, base, TEMPLATE_SNAPSHOT);
    return unmap(section, name, error) && rbd(section, NULL, error, "mv", from, to, NULL, NULL)
                   && rbd_snapshot(section, base, TEMPLATE_SNAPSHOT, error)
                   && rbd(section, NULL, error, "snap", "protect", snapshot, NULL, NULL)
               ? g_steal_pointer(&base)
               : NULL;
}

static char *
rbd_clone(const QSection *section, const char *name, const char *snapshot, uint32_t vmid,
          GError **error)
{
    const char *slash = strchr(name, '/'), *own = slash != NULL ? slash + 1 : name;
    g_autofree char *from = image(section, name, snapshot != NULL ? snapshot : TEMPLATE_SNAPSHOT);
    g_autofree char *made = choose(section, vmid, NULL, error);
    g_autofree char *to = made != NULL ? image(section, made, NULL) : NULL;

    if (to == NULL) {
        return NULL;
    }
    /* What stands on a snapshot of a plain volume keeps it: clones need it protected. */
    if (snapshot != NULL) {
        rbd(section, NULL, NULL, "snap", "protect", from, NULL, NULL);
    }
    if (!rbd(section, NULL, error, "clone", from, to, NULL, NULL)) {
        return NULL;
    }
    return snapshot == NULL ? g_strdup_printf("%s/%s", own, made) : g_steal_pointer(&made);
}

/* Storages with a monitor in common are on the same Ceph cluster. */
static void
rbd_names(const QSection *section, const char *name, GPtrArray *names)
{
    g_auto(GStrv) monitors = q_split_list(q_section_get(section, "monhost", "local"));
    g_autofree char *what = g_build_filename(q_section_get(section, "pool", "rbd"),
                                             q_section_get(section, "namespace", ""), name, NULL);

    for (int i = 0; monitors[i] != NULL; i++) {
        if (g_str_has_suffix(monitors[i], ":6789") || g_str_has_suffix(monitors[i], ":3300")) {
            *strrchr(monitors[i], ':') = '\0';
        }
        g_ptr_array_add(names, g_strdup_printf("rbd:%s:%s", monitors[i], what));
    }
    if (q_section_get_bool(section, "krbd", false)) {
        g_ptr_array_add(names, g_strconcat("/dev/rbd/", what, NULL));
    }
}

/* clang-format off */
const StoragePlugin storage_rbd = {
    .type = "rbd",
    .activate = rbd_activate,
    .status = rbd_status,
    .list = rbd_list,
    .path = rbd_path,
    .stat = rbd_stat,
    .names = rbd_names,
    .open = rbd_open_volume,
    .open_locks = by_kernel,
    .close = rbd_close,
    .take = rbd_take,
    .reserve = rbd_reserve,
    .free = rbd_free,
    .frees_unlocked = true,
    .check_unused = rbd_check_unused,
    .resize = rbd_resize,
    .snapshots = rbd_snapshots,
    .snapshot = rbd_snapshot,
    .snapshot_remove = rbd_snapshot_remove,
    .rollback = rbd_rollback,
    .make_template = rbd_make_template,
    .clone = rbd_clone,
    .rename = rbd_rename,
    .open_snapshot = rbd_open_snapshot,
};
/* clang-format on */
