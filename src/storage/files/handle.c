#include "storage/files/handle.h"
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include "storage/config/remembered.h"
#include "storage/core/qcow2_links.h"
#include "storage/core/image_names.h"
#include "storage/core/type.h"
#include "storage/files/approvals.h"
#include "storage/files/confined_images.h"
#include "storage/files/files.h"
#include "storage/files/image.h"
#include "storage/files/open.h"
#include "sys/file.h"
#include "sys/sandbox.h"
#include "sys/space.h"

enum { FILES_MAX = 256 }; /* of one image; it also ends a loop of backing files */

typedef struct {
    StoragePin pin;
    bool is_read_only;
} Part;

struct StorageHandle {
    char *address, *format;
    GArray *parts; /* Part, the image first; empty unless it is a file that is checked */
    bool is_untrusted;
    bool is_checked; /* its header, which may change; through libnfs it still has no parts */
};

/* The walk from an image to the files that it names. */
typedef struct {
    const QSection *section;
    const char *root;  /* (nullable): if the storage is untrusted */
    uint32_t confined; /* the VM whose confined QEMU can write the image, or 0 */
    Files *nfs;        /* (nullable): if libnfs reaches the storage */
    GArray *parts;
    guint count;
} Walk;

static void
part_clear(gpointer part)
{
    storage_pin_clear(&((Part *)part)->pin);
}

void
storage_handle_free(StorageHandle *handle)
{
    if (handle != NULL) {
        g_array_unref(handle->parts);
        g_free(handle->address);
        g_free(handle->format);
        g_free(handle);
    }
}

/* ------------------------------------------------------------------ what an image names */

/* Returns: (transfer full) (nullable): the path that files_address() turns into @url */
static char *
path_of_url(const QSection *section, const char *url)
{
    g_autofree char *root = storage_section_path(section);
    g_autofree char *export = files_address(section, root);
    const char *below = storage_path_beneath(export, url);
    g_autofree char *relative = below != NULL ? g_uri_unescape_string(below, NULL) : NULL;
    g_autofree char *path = relative != NULL ? g_build_filename(root, relative, NULL) : NULL;

    return path != NULL ? g_canonicalize_filename(path, NULL) : NULL;
}

/* Through libnfs an absolute path is the host's, and a linked clone has the URL of its base. */
static char *
locate_on_nfs(const Walk *walk, const char *directory, const char *name)
{
    g_autofree char *root = storage_section_path(walk->section);
    g_autofree char *path = path_of_url(walk->section, name);

    if (path == NULL && name[0] != '/' && strchr(name, ':') == NULL) {
        path = g_canonicalize_filename(name, directory);
    }
    return path != NULL && storage_path_beneath(root, path) != NULL ? g_steal_pointer(&path) : NULL;
}

/* Returns: (transfer full) (nullable): the path that QEMU opens for @named; NULL if it is none */
static char *
locate(const Walk *walk, const char *image, const ImageName *named)
{
    g_autofree char *directory = g_path_get_dirname(image);
    const char *name = named->name;

    /* QEMU looks for a data file in its working directory, not in that of the image. */
    if (named->role == IMAGE_DATA_FILE && name[0] != '/') {
        return NULL;
    }
    if (walk->nfs != NULL) {
        return locate_on_nfs(walk, directory, name);
    }
    if (name[strcspn(name, ":/")] == ':') { /* a protocol: "nbd:", "json:" */
        return NULL;
    }
    return name[0] == '/' ? g_strdup(name) : g_build_filename(directory, name, NULL);
}

/* @format: (nullable): NULL if QEMU guesses it. A wrong guess here only keeps a file out of the
 * tool's sandbox. */
static GPtrArray *
read_names(const Walk *walk, const char *path, const char *format, GError **error)
{
    if (format != NULL && !q_is_word_of("qcow2 vmdk", format)) {
        return g_ptr_array_new();
    }
    g_autoptr(Files) host = files_open(NULL, NULL);
    g_autofree uint8_t *head = g_malloc(IMAGE_HEAD_MAX_BYTES);
    ssize_t length =
        files_read(walk->nfs != NULL ? walk->nfs : host, path, head, IMAGE_HEAD_MAX_BYTES, 0);
    if (length < 0) {
        q_set_error(error, Q_ERROR_IO, "cannot be read");
        return NULL;
    }
    if (format == NULL) {
        format = qcow2_has_magic(head, (size_t)length) ? "qcow2" : "raw";
    }
    return image_names_parse(format, head, (size_t)length, error);
}

/* @target: (nullable) */
static bool
is_approved(const Walk *walk, const char *image, const char *target)
{
    return target != NULL && walk->root != NULL && walk->nfs == NULL
           && storage_named_is_approved(image, target);
}

static bool
check_name(const Walk *walk, const char *image, const ImageName *name, const char *target,
           bool writes, GError **error)
{
    if (name->format == NULL && (walk->root != NULL || walk->nfs != NULL)
        && !is_approved(walk, image, target)) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "the image '%s' does not state the format of its backing file: add it "
                           "with 'qemu-img rebase -u -F'",
                           image);
    }
    if (walk->confined == 0 || target == NULL) {
        return true;
    }
    g_autofree char *from = g_canonicalize_filename(image, "/");
    g_autofree char *to = g_canonicalize_filename(target, "/");
    /* After a link, ".." leads somewhere else than the text says. */
    g_autofree char *real = realpath(target, NULL), *expected = realpath(to, NULL);
    return storage_confined_may_open(walk->confined, from,
                                     g_strcmp0(real, expected) == 0 || real == NULL ? to : real,
                                     writes, error);
}

/* Returns: 0 or an errno. @readable: (out): a borrowed name to read the file by */
static int
add_part(Walk *walk, const char *path, bool is_read_only, const char **readable)
{
    Part part = { .is_read_only = is_read_only };
    FileInfo info;
    int failed = walk->nfs != NULL ? files_stat(walk->nfs, path, &info)
                                   : storage_pin(walk->root, path, &part.pin);

    if (part.pin.path != NULL) {
        g_array_append_val(walk->parts, part);
    }
    *readable = part.pin.path != NULL ? part.pin.path : path;
    return failed;
}

static bool
// NOLINTNEXTLINE(misc-no-recursion): FILES_MAX bounds it
add_named(Walk *walk, const char *path, const char *readable, const char *format, bool is_read_only,
          GError **error)
{
    static const char *const roles[] = { [IMAGE_BACKING_FILE] = "a backing file",
                                         [IMAGE_DATA_FILE] = "a data file",
                                         [IMAGE_EXTENT] = "an extent" };
    g_autoptr(GPtrArray) names = read_names(walk, readable, format, error);

    if (names == NULL) {
        return q_prefix_error(error, "the image '%s' ", path);
    }
    for (guint i = 0; i < names->len; i++) {
        const ImageName *name = names->pdata[i];
        bool stays_unwritten = is_read_only || name->role == IMAGE_BACKING_FILE;
        g_autofree char *other = locate(walk, path, name);
        const char *opened = NULL;

        if (++walk->count >= FILES_MAX) {
            return q_set_error(error, Q_ERROR_INVALID, "the image '%s' names too many files", path);
        }
        if (!check_name(walk, path, name, other, !stays_unwritten, error)) {
            return false;
        }
        int failed = other != NULL ? add_part(walk, other, stays_unwritten, &opened) : EXDEV;
        g_autofree char *root = NULL, *located = NULL;
        const char *own_root = walk->root;
        if (failed == EXDEV && is_approved(walk, path, other)) {
            g_autofree char *plain = g_canonicalize_filename(other, "/");

            located = storage_locate_path(plain, &root);
            walk->root = root;
            failed = add_part(walk, located, stays_unwritten, &opened);
        }
        if (failed != 0) {
            g_autofree char *remedy =
                failed == EXDEV && other != NULL ? storage_approval_remedy(path) : g_strdup("");

            q_set_error(error, Q_ERROR_INVALID, "the image '%s' names %s that %s%s", path,
                        roles[name->role],
                        failed == EXDEV    ? "is outside its storage"
                        : failed == ENOENT ? "does not exist"
                                           : "cannot be opened",
                        remedy);
        }
        bool added = failed == 0
                     && add_named(walk, located != NULL ? located : other, opened, name->format,
                                  stays_unwritten, error);
        walk->root = own_root;
        if (!added) {
            return false;
        }
    }
    return true;
}

/* ------------------------------------------------------------------ opening */

StorageHandle *
storage_handle_open(const QSection *section, const char *path, const char *format, GError **error)
{
    g_autoptr(StorageHandle) handle = g_new0(StorageHandle, 1);
    g_autofree char *root = storage_untrusted_root(section);
    g_autoptr(Files) nfs = NULL;
    const char *readable = NULL;
    uint32_t confined = q_is_word_of("qcow2 vmdk", format) ? storage_confined_user(path) : 0;

    handle->address =
        section != NULL && path[0] == '/' ? files_address(section, path) : g_strdup(path);
    handle->parts = g_array_new(FALSE, FALSE, sizeof(Part));
    g_array_set_clear_func(handle->parts, part_clear);
    handle->format = g_strdup(format);
    handle->is_untrusted = root != NULL;
    if (root == NULL && confined == 0) {
        return g_steal_pointer(&handle);
    }
    if (section != NULL && files_by_nfs(section) && (nfs = files_open(section, error)) == NULL) {
        return NULL;
    }
    handle->is_checked = true;
    Walk walk = { section, root, confined, nfs, handle->parts };
    int failed = add_part(&walk, path, false, &readable);
    if (failed != 0) {
        storage_open_error(error, failed, path);
        return NULL;
    }
    return add_named(&walk, path, readable, format, false, error) ? g_steal_pointer(&handle) : NULL;
}

StorageHandle *
storage_handle_for(const char *address, const char *format, GError **error)
{
    g_autofree char *text = storage_remembered_config();
    g_autoptr(StorageConfig) config = storage_config_parse(text);
    g_autoptr(GPtrArray) ids = storage_config_ids(config);
    g_autofree char *path = NULL;

    for (guint i = 0; address[0] != '/' && path == NULL && i < ids->len; i++) {
        const QSection *section = storage_config_find(config, ids->pdata[i], NULL);

        if (files_by_nfs(section) && (path = path_of_url(section, address)) != NULL) {
            return storage_handle_open(section, path, format, error);
        }
    }
    const QSection *section = storage_section_of_path(config, address);
    return storage_handle_open(section != NULL && !files_by_nfs(section) ? section : NULL, address,
                               format, error);
}

void
storage_handle_allow_commit(StorageHandle *handle)
{
    if (handle->parts->len > 1) {
        g_array_index(handle->parts, Part, 1).is_read_only = false;
    }
}

const char *
storage_handle_address(const StorageHandle *handle)
{
    return handle->parts->len == 1 ? g_array_index(handle->parts, Part, 0).pin.path
                                   : handle->address;
}

static char *
read_by_nfs(const QSection *section, const char *url, size_t max_bytes, size_t *length,
            GError **error)
{
    g_autoptr(Files) files = files_open(section, error);
    g_autofree char *path = path_of_url(section, url);
    FileInfo info = { 0 };

    if (files == NULL) {
        return NULL;
    }
    int failed = files_stat(files, path, &info);
    g_autofree char *text = g_malloc0(MIN(info.size_bytes, max_bytes) + 1);
    if (failed != 0 || info.size_bytes > max_bytes
        || files_read(files, path, text, info.size_bytes, 0) != (ssize_t)info.size_bytes) {
        q_set_error_errno(error, failed != 0 ? failed : EIO, "cannot read '%s'", url);
        return NULL;
    }
    if (length != NULL) {
        *length = info.size_bytes;
    }
    return g_steal_pointer(&text);
}

char *
storage_handle_read(const StorageHandle *handle, const QSection *section, size_t max_bytes,
                    size_t *length, GError **error)
{
    return handle->address[0] != '/'
               ? read_by_nfs(section, handle->address, max_bytes, length, error)
               : q_file_read(storage_handle_address(handle), max_bytes, length, error);
}

/* ------------------------------------------------------------------ tools */

/* The target of a copy has no running QEMU that could change its header. */
static bool
needs_sandbox(const StorageHandle *input, const StorageHandle *output)
{
    const StorageHandle *first = input != NULL ? input : output;

    return (first != NULL && first->is_checked) || (output != NULL && output->is_untrusted);
}

static bool
needs_network(const StorageHandle *handle)
{
    return handle != NULL && handle->address[0] != '/';
}

/* A raw volume on iSCSI or Ceph. A header must not be able to name the file with its key. */
static bool
needs_keys(const StorageHandle *handle)
{
    return needs_network(handle) && !g_str_has_prefix(handle->address, "nfs://");
}

static bool
has_changeable_header(const StorageHandle *handle)
{
    return handle != NULL && handle->is_checked && g_strcmp0(handle->format, "raw") != 0;
}

/* @writes: (nullable): NULL if @handle is only read */
static void
allow(const StorageHandle *handle, GStrvBuilder *reads, GStrvBuilder *writes)
{
    if (handle == NULL || needs_network(handle)) {
        return;
    }
    g_autoptr(GArray) named = g_array_new(FALSE, FALSE, sizeof(Part));
    const GArray *parts = handle->parts->len > 0 ? handle->parts : named;

    g_array_set_clear_func(named, part_clear);
    if (handle->parts->len == 0) { /* root's own image, which may name any file */
        g_strv_builder_add(writes != NULL ? writes : reads, handle->address);
        add_named(&(Walk){ .parts = named }, handle->address, handle->address, handle->format,
                  false, NULL);
    }
    for (guint i = 0; i < parts->len; i++) {
        const Part *part = &g_array_index(parts, Part, i);

        g_strv_builder_add(writes != NULL && !part->is_read_only ? writes : reads, part->pin.path);
    }
}

bool
storage_handle_sandbox(const StorageHandle *input, const StorageHandle *output, QSandbox *sandbox)
{
    if (!needs_sandbox(input, output)
        || ((needs_network(input) || needs_network(output)) && !has_changeable_header(input)
            && !has_changeable_header(output))) {
        return false;
    }
    g_autoptr(GStrvBuilder) reads = g_strv_builder_new(), writes = g_strv_builder_new();
    allow(input, reads, NULL);
    allow(output, reads, writes);
    *sandbox = (QSandbox){ .inputs = g_strv_builder_end(reads),
                           .outputs = g_strv_builder_end(writes),
                           .has_network = (needs_network(input) && !needs_keys(input))
                                          || (needs_network(output) && !needs_keys(output)) };
    return true;
}

typedef struct {
    const char *const *argv;
    const QRunOptions *options; /* (nullable) */
    const QSandbox *sandbox;
    const StorageHandle *served; /* (nullable): by qemu-nbd */
    char **out;
} Tool;

static bool
run_confined(const Tool *tool, GError **error)
{
    g_autofree char *text = NULL, *complaint = NULL;
    int status = q_sandbox_run(tool->sandbox, tool->argv, tool->options, &text, &complaint, error);

    if (status > 0) {
        const char *last = strrchr(g_strchomp(complaint), '\n');

        return q_set_error(error, Q_ERROR_IO, "'%s' failed with status %d: %s", tool->argv[0],
                           status, last != NULL ? last + 1 : complaint);
    }
    if (status == 0 && tool->out != NULL) {
        *tool->out = g_steal_pointer(&text);
    }
    return status == 0;
}

/* The tool gets the connection as its standard input, and not the options for the secrets. */
static bool
run_with_server(int nbd_fd, gconstpointer data, GError **error)
{
    static const char address[] =
        "json:{\"file\":{\"driver\":\"nbd\",\"server\":{\"type\":\"fd\",\"str\":\"0\"}}}";
    Tool tool = *(const Tool *)data;
    QRunOptions options = tool.options != NULL ? *tool.options : (QRunOptions){ 0 };
    g_autoptr(GStrvBuilder) words = g_strv_builder_new();

    for (const char *const *word = tool.argv; *word != NULL; word++) {
        if (!g_str_has_prefix(*word, "--object=")) {
            g_strv_builder_add(words, strcmp(*word, tool.served->address) == 0 ? address : *word);
        }
    }
    g_auto(GStrv) argv = g_strv_builder_end(words);
    options.input_fd = nbd_fd;
    tool.argv = (const char *const *)argv;
    tool.options = &options;
    return run_confined(&tool, error);
}

bool
storage_handle_run(const char *const *argv, const QRunOptions *options, const StorageHandle *input,
                   const StorageHandle *output, char **out, GError **error)
{
    QSandbox sandbox;

    if (!storage_handle_sandbox(input, output, &sandbox)) {
        return q_run_ok(argv, options, out, error);
    }
    const StorageHandle *served = needs_keys(input) ? input : needs_keys(output) ? output : NULL;
    Tool tool = { argv, options, &sandbox, served, out };
    bool done =
        served == NULL
            ? run_confined(&tool, error)
            : storage_image_serve(&(StorageImageService){ served->address, "raw", served == input,
                                                          run_with_server, &tool },
                                  error);
    g_strfreev(sandbox.inputs);
    g_strfreev(sandbox.outputs);
    return done;
}

bool
storage_handle_write(const char *const *argv, const QRunOptions *options,
                     const StorageHandle *input, const StorageHandle *output, uint64_t size_bytes,
                     GError **error)
{
    QRunOptions watched = options != NULL ? *options : (QRunOptions){ 0 };
    g_autoptr(GError) failure = NULL;
    QSpaceWatch watch;

    if (!q_space_watch_begin(&watch, &watched, storage_handle_address(output), size_bytes, error)) {
        return false;
    }
    bool ran = storage_handle_run(argv, &watched, input, output, NULL, &failure);
    return q_space_watch_end(&watch, error) && (ran || q_propagate_error(error, &failure));
}
