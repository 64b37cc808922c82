#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/property_string.h"
#include "guest/confine/confinement.h"
#include "guest/confine/passing.h"
#include "guest/core/block_address.h"
#include "guest/core/ceph_keyring.h"
#include "storage/core/qcow2_links.h"
#include "storage/files/approvals.h"
#include "storage/files/confined_images.h"
#include "storage/files/open_volume.h"
#include "storage/files/trust.h"
#include "storage/node/nfs_head.h"
#include "sys/file.h"

enum { HEAD_BYTES = 64 * 1024, ALIGN_BYTES = 4096, CHAIN_MAX = 32, CONF_MAX_BYTES = 1 << 20 };

/* What a node inherits from its parent. QEMU accepts only a descriptor with the access mode that it
 * would use itself, and since version 9.1 with the same O_DIRECT. */
typedef struct {
    bool read_only, direct;
    int depth;
} Mode;

/* Every image of a confined QEMU is opened here. Each node gets a descriptor of its own, because
 * QEMU's image locks belong to the open file. */
static int
open_volume_file(const char *path, int flags, GError **error)
{
    int fd = storage_open_volume(path, flags, error);

    if (fd < 0 && errno != EXDEV && errno != ENODEV && errno != ELOOP) {
        q_prefix_error(error, "cannot open ");
    }
    return fd;
}

static Mode
mode_of(JsonObject *node, Mode parent)
{
    JsonObject *cache = q_json_object(node, "cache");

    return (Mode){ .read_only = q_json_bool(node, "read-only", parent.read_only),
                   .direct =
                       cache != NULL ? q_json_bool(cache, "direct", parent.direct) : parent.direct,
                   .depth = parent.depth };
}

static const char *
file_name_of(JsonObject *node)
{
    bool is_file =
        node != NULL
        && q_is_word_of("file host_device host_cdrom", q_json_string(node, "driver", ""));
    const char *path = is_file ? q_json_string(node, "filename", NULL) : NULL;

    return path != NULL && !g_str_has_prefix(path, PASSING_FDSET) ? path : NULL;
}

/* The node needs a name: its fdset is removed when no node has that name any more. */
static bool
pass_file(Passing *passing, JsonObject *node, Mode mode, GError **error)
{
    const char *path = file_name_of(node);
    bool may_be_empty = strcmp(q_json_string(node, "driver", ""), "host_cdrom") == 0;
    int fd = open_volume_file(path,
                              (mode.read_only ? O_RDONLY : O_RDWR) | (mode.direct ? O_DIRECT : 0)
                                  | (may_be_empty ? O_NONBLOCK : 0),
                              error);

    if (fd < 0) {
        return false;
    }
    if (!json_object_has_member(node, "node-name")) {
        g_autofree char *name = g_strdup_printf("passed-%08x%08x", g_random_int(), g_random_int());

        json_object_set_string_member(node, "node-name", name);
    }
    int seals = passing->add_memory != NULL ? fcntl(fd, F_GET_SEALS) : -1;
    g_autofree char *fdset =
        seals > 0 && (seals & F_SEAL_GROW)
            ? passing->add_memory(passing, fd, error)
            : passing_fd(passing, q_json_string(node, "node-name", ""), path, fd, error);
    q_json_set_optional(node, "filename", fdset);
    return fdset != NULL;
}

/* ------------------------------------------------------------------ what an image names */

/* @format: (out) (optional): by the file's magic number. @links: (out) (optional) */
static bool
read_head(const char *path, Mode mode, const char **format, Qcow2Links *links, GError **error)
{
    int fd = open_volume_file(path, O_RDONLY | (mode.direct ? O_DIRECT : 0), error);

    if (fd < 0) {
        return false;
    }
    g_autofree uint8_t *head = aligned_alloc(ALIGN_BYTES, HEAD_BYTES);
    ssize_t length = head != NULL ? pread(fd, head, HEAD_BYTES, 0) : -1;
    int reason = errno;
    close(fd);
    if (length < 0) {
        return q_set_error_errno(error, reason, "cannot read '%s'", path);
    }
    if (format != NULL) {
        *format = qcow2_has_magic(head, length)                 ? "qcow2"
                  : length >= 4 && memcmp(head, "KDMV", 4) == 0 ? "vmdk"
                                                                : "raw";
    }
    g_autoptr(GError) cause = NULL;
    return links == NULL || qcow2_links_parse(head, length, links, &cause)
           || q_wrap_error(error, cause, Q_ERROR_DENIED, "cannot use '%s': %s", path,
                           cause->message);
}

static bool
is_untrusted(const char *path)
{
    g_autofree char *root = path != NULL ? storage_volume_untrusted_root(path) : NULL;

    return root != NULL;
}

/* Returns: (transfer full): a node for the file that the header of @image calls @name */
static JsonObject *
linked_file(const Passing *passing, const char *image, const char *name, bool writes,
            GError **error)
{
    g_autofree char *plain = g_canonicalize_filename(image, "/");
    g_autofree char *directory = g_path_get_dirname(plain);
    g_autofree char *target = g_canonicalize_filename(name, directory);
    g_autofree char *root = storage_volume_untrusted_root(image);

    if (root != NULL && (storage_path_beneath(root, target) == NULL || !is_untrusted(target))
        && !storage_named_is_approved(plain, target)) {
        q_set_error(error, Q_ERROR_DENIED, "the image '%s' names a file outside its storage",
                    image);
        return NULL;
    }
    if (!passing->is_unconfined
        && !storage_confined_may_open(passing->vmid, plain, target, writes, error)) {
        return NULL;
    }
    JsonObject *file = q_json_with_string("driver", "file");
    json_object_set_string_member(file, "filename", target);
    return file;
}

static bool
add_backing(Passing *passing, JsonObject *node, const char *image, const Qcow2Links *links,
            Mode mode, GError **error)
{
    g_autoptr(JsonObject) file = linked_file(passing, image, links->backing, false, error);
    const char *format = links->backing_format;

    if (file == NULL
        || (format == NULL && !read_head(file_name_of(file), mode, &format, NULL, error))) {
        return false;
    }
    if (mode.depth >= CHAIN_MAX || !q_is_word_of("raw qcow2 vmdk", format)) {
        return q_set_error(error, Q_ERROR_DENIED,
                           "cannot use '%s': it has more than %d backing files, or one that is not "
                           "raw, qcow2 or vmdk",
                           image, CHAIN_MAX);
    }
    JsonObject *backing = q_json_with_string("driver", format);
    json_object_set_boolean_member(backing, "read-only", TRUE);
    json_object_set_object_member(backing, "file", g_steal_pointer(&file));
    json_object_set_object_member(node, "backing", backing);
    return true;
}

/* By the URL in the header, QEMU would open the base as its own user, whom the server refuses. */
static bool
add_nfs_backing(JsonObject *node, JsonObject *file, Mode mode, GError **error)
{
    JsonObject *server = q_json_object(file, "server");
    const char *host = server != NULL ? q_json_string(server, "host", "") : "";
    g_autofree char *prefix = g_strconcat("nfs://", host, "/", NULL);
    g_autofree uint8_t *head = g_malloc(HEAD_BYTES);
    ssize_t length = nfs_head_read(host, q_json_string(file, "path", ""), head, HEAD_BYTES, error);
    g_auto(Qcow2Links) links = { 0 };

    if (length < 0 || !qcow2_links_parse(head, length, &links, error)) {
        return false;
    }
    if (links.backing == NULL || links.backing_format == NULL || mode.depth >= CHAIN_MAX
        || !g_str_has_prefix(links.backing, prefix)
        || !q_is_word_of("raw qcow2 vmdk", links.backing_format)) {
        return true;
    }
    JsonObject *backing = q_json_with_string("driver", links.backing_format);
    JsonObject *base = json_object_new();
    json_object_set_boolean_member(backing, "read-only", TRUE);
    json_object_set_object_member(backing, "file", base);
    json_object_set_object_member(node, "backing", backing);
    return guest_block_address(base, links.backing, error);
}

/* QEMU cannot open these files itself, so the options name them. */
static bool
add_links(Passing *passing, JsonObject *node, Mode mode, GError **error)
{
    JsonObject *file = q_json_object(node, "file");
    const char *image = file_name_of(file);
    g_auto(Qcow2Links) links = { 0 };

    if (image == NULL) {
        return file == NULL || strcmp(q_json_string(file, "driver", ""), "nfs") != 0
               || json_object_has_member(node, "backing")
               || add_nfs_backing(node, file, mode, error);
    }
    if (!read_head(image, mode_of(file, mode), NULL, &links, error)) {
        return false;
    }
    if (links.data_file != NULL && passing->is_unconfined) {
        return q_set_error(error, Q_ERROR_DENIED,
                           "the image '%s' has a data file and is on an untrusted storage: confine "
                           "the VM, or merge the files with 'qemu-img convert'",
                           image);
    }
    if (links.data_file != NULL && !json_object_has_member(node, "data-file")) {
        JsonObject *data = linked_file(passing, image, links.data_file, !mode.read_only, error);

        if (data == NULL) {
            return false;
        }
        json_object_set_object_member(node, "data-file", data);
    }
    return links.backing == NULL || json_object_has_member(node, "backing")
           || add_backing(passing, node, image, &links, mode, error);
}

/* ------------------------------------------------------------------ QEMU's own clients */

/* @conf: gets a copy of the first of @keyrings that exists */
static bool
add_keyring(uint32_t vmid, const char *name, char **keyrings, GString *conf, GError **error)
{
    for (char **keyring = keyrings; *keyring != NULL; keyring++) {
        size_t length = 0;
        g_autofree char *key = q_file_read(*keyring, CONF_MAX_BYTES, &length, NULL);

        if (key != NULL) {
            g_autofree char *file = g_strconcat(name, ".keyring", NULL);
            g_autofree char *copy = confinement_write(vmid, file, key, length, error);

            g_string_append_printf(conf, "[client]\nkeyring = %s\n", copy != NULL ? copy : "");
            return copy != NULL;
        }
    }
    return true;
}

static bool
copy_ceph_conf(uint32_t vmid, JsonObject *node, GError **error)
{
    const char *path = q_json_string(node, "conf", NULL),
               *user = q_json_string(node, "user", "admin");
    g_autofree char *text = path != NULL ? q_file_read(path, CONF_MAX_BYTES, NULL, error) : NULL;
    g_autofree char *rest = NULL;

    if (text == NULL) {
        return path == NULL;
    }
    g_auto(GStrv) keyrings = guest_ceph_conf_keyrings(text, user, &rest);
    g_autoptr(GString) conf = g_string_new(rest);
    g_autofree char *name = g_strdup_printf("ceph-%08x-%08x", g_str_hash(path), g_str_hash(user));
    g_autofree char *file = g_strconcat(name, ".conf", NULL);
    g_autofree char *copy = add_keyring(vmid, name, keyrings, conf, error)
                                ? confinement_write(vmid, file, conf->str, conf->len, error)
                                : NULL;
    q_json_set_optional(node, "conf", copy);
    return copy != NULL;
}

static bool
prepare_client(Passing *passing, JsonObject *node, const char *driver, GError **error)
{
    confinement_add_limit(
        passing->vmid, "QEMU is itself the %s client of a storage, and can reach its other volumes",
        strcmp(driver, "nfs") == 0   ? "NFS"
        : strcmp(driver, "rbd") == 0 ? "Ceph"
                                     : "iSCSI");
    /* The server must see the same user as before. */
    if (strcmp(driver, "nfs") == 0 && !json_object_has_member(node, "user")) {
        json_object_set_int_member(node, "user", 0);
        json_object_set_int_member(node, "group", 0);
        passing->has_nfs = true;
    }
    return strcmp(driver, "rbd") != 0 || copy_ceph_conf(passing->vmid, node, error);
}

/* ------------------------------------------------------------------ a tree of nodes */

/* QEMU opens the extents of such a VMDK image by name. The files beside it decide, not its
 * descriptor: QEMU can write that, but cannot create a file. The image may have been renamed. */
static bool
has_extents(const char *image)
{
    if (image == NULL) {
        return false;
    }
    g_autofree char *directory = g_path_get_dirname(image);
    g_autoptr(GPtrArray) names = q_dir_names(directory, "*.vmdk");
    const char *format = NULL;

    for (guint i = 0; i < names->len; i++) {
        if (q_matches(".*-(flat|s001|f001)\\.vmdk", names->pdata[i])) {
            /* An image of one file begins with the magic number; a descriptor is text. */
            return read_head(image, (Mode){ 0 }, &format, NULL, NULL)
                   && strcmp(format, "vmdk") != 0;
        }
    }
    return false;
}

static bool
allow_extents(Passing *passing, const char *image, GError **error)
{
    g_autofree char *directory = g_path_get_dirname(image);

    if (is_untrusted(image)) {
        return q_set_error(error, Q_ERROR_DENIED,
                           "the image '%s' has several files and is on an untrusted storage: "
                           "convert it with 'qm disk move --format qcow2'",
                           image);
    }
    passing->allow_directory(passing, directory);
    return true;
}

/* QEMU combines an inline backing node with the name in the header, unless it has a file name. */
static bool
separate_nfs_backing(Passing *passing, JsonObject *node, GError **error)
{
    JsonObject *backing = q_json_object(node, "backing");
    JsonObject *file = backing != NULL ? q_json_object(backing, "file") : NULL;

    if (file == NULL || strcmp(q_json_string(file, "driver", ""), "nfs") != 0) {
        return true;
    }
    g_autofree char *name =
        g_strdup_printf(PASSING_BASE "%08x%08x", g_random_int(), g_random_int());
    json_object_set_string_member(backing, "node-name", name);
    bool added = passing->add_node(passing, backing, error);
    json_object_set_string_member(node, "backing", name);
    return added;
}

static bool
rewrite_node(Passing *passing, JsonObject *node, Mode mode, GError **error)
{
    static const char *const children[] = { "file", "data-file", "backing" };
    const char *driver = q_json_string(node, "driver", "");
    const char *image = file_name_of(q_json_object(node, "file"));
    bool is_checked = !passing->is_unconfined || is_untrusted(image);

    mode = mode_of(node, mode);
    if (file_name_of(node) != NULL) {
        return (passing->is_unconfined && !is_untrusted(file_name_of(node)))
               || pass_file(passing, node, mode, error);
    }
    if (q_is_word_of("nfs iscsi rbd", driver)) {
        return passing->is_unconfined || prepare_client(passing, node, driver, error);
    }
    if (is_checked && strcmp(driver, "vmdk") == 0 && has_extents(image)
        && (passing->allow_directory != NULL || is_untrusted(image))) {
        return allow_extents(passing, image, error);
    }
    if (is_checked && strcmp(driver, "qcow2") == 0 && !add_links(passing, node, mode, error)) {
        return false;
    }
    if (is_checked && passing->is_unconfined && q_is_word_of("qcow2 vmdk", driver)
        && !json_object_has_member(node, "backing")) {
        json_object_set_null_member(node, "backing"); /* whatever the header says by then */
    }
    mode.depth++;
    for (size_t i = 0; i < G_N_ELEMENTS(children); i++) {
        JsonObject *child = q_json_object(node, children[i]);

        mode.read_only |= strcmp(children[i], "backing") == 0;
        if (child != NULL && !rewrite_node(passing, child, mode, error)) {
            return false;
        }
    }
    return passing->is_unconfined || separate_nfs_backing(passing, node, error);
}

bool
passing_block_node(Passing *passing, JsonObject *node, GError **error)
{
    return rewrite_node(passing, node, (Mode){ 0 }, error);
}

/* ------------------------------------------------------------------ what QEMU has opened */

static bool
has_other_files(JsonObject *node, const char *passed)
{
    JsonObject *image = q_json_object(node, "image");
    JsonObject *specific = image != NULL ? q_json_object(image, "format-specific") : NULL;
    JsonObject *data = specific != NULL ? q_json_object(specific, "data") : NULL;
    JsonArray *extents = data != NULL ? q_json_array(data, "extents") : NULL;
    g_autofree char *own = g_strconcat(passed, "\\d+", NULL);

    for (guint i = 0; extents != NULL && i < json_array_get_length(extents); i++) {
        JsonObject *extent = json_array_get_object_element(extents, i);

        if (!q_matches(own, q_json_string(extent, "filename", ""))) {
            return true;
        }
    }
    return data != NULL && json_object_has_member(data, "data-file");
}

bool
passing_check_opened(JsonArray *nodes, const char *passed, GError **error)
{
    for (guint i = 0; nodes != NULL && i < json_array_get_length(nodes); i++) {
        JsonObject *node = json_array_get_object_element(nodes, i);

        if (strstr(q_json_string(node, "file", ""), passed) != NULL
            && has_other_files(node, passed)) {
            return q_set_error(error, Q_ERROR_DENIED,
                               "an image on an untrusted storage names another file");
        }
    }
    return true;
}
