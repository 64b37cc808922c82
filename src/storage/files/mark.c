#include "storage/files/mark.h"
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>
#include "storage/core/type.h"
#include "storage/files/files.h"
#include "storage/files/open.h"
#include "storage/node/deadline.h"

#define MARK_NAME ".quorate-medium"
#define SIGN_PREFIX ".quorate-node-"
#define DEFAULT_DIR "/var/lib/vz"

constexpr int READ_MS = 2000;
constexpr size_t ID_LENGTH = 36;   /* of a UUID */
constexpr int VOLUME_DEPTH = 3;    /* on btrfs: images/100/vm-100-disk-0/disk.raw */
constexpr mode_t MARK_MODE = 0644; /* an NFS server may map root to another user */

/* One reading of a medium. It owns all its members, because a thread may be left behind with it. */
typedef struct {
    Files *files;
    bool is_remote; /* through libnfs */
    char *path;
    char **directories; /* of the storage's contents, relative to @path */
    JsonObject *entry;
    char *node;
    char *images; /* (nullable): that directory */

    char id[ID_LENGTH + 1];
    char *real_path, *mount;
    MediumFacts facts;
    bool lacks_images_mount;
    int errnum; /* why the mark cannot be read, although it may exist */
} Reading;

static void
reading_free(gpointer data)
{
    Reading *reading = data;

    files_close(reading->files);
    g_free(reading->path);
    g_strfreev(reading->directories);
    json_object_unref(reading->entry);
    g_free(reading->node);
    g_free(reading->images);
    g_free(reading->real_path);
    g_free(reading->mount);
    g_free(reading);
}
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Reading, reading_free)

static char **
content_directories(const QSection *section, const char *path)
{
    g_auto(GStrv) contents = storage_section_content(section);
    g_autoptr(GStrvBuilder) found = g_strv_builder_new();

    for (char **content = contents; *content != nullptr; content++) {
        g_autofree char *directory = storage_section_folder(section, *content);

        if (directory != nullptr && g_str_has_prefix(directory, path)) {
            g_strv_builder_add(found, directory + strlen(path));
        }
    }
    return g_strv_builder_end(found);
}

static Reading *
reading_new(const QSection *section, JsonObject *entry, const char *node, GError **error)
{
    Files *files = files_open(section, error);

    if (files == nullptr) {
        return nullptr;
    }
    Reading *reading = g_new0(Reading, 1);
    reading->files = files;
    reading->is_remote = files_by_nfs(section);
    reading->path = storage_section_path(section);
    reading->directories = content_directories(section, reading->path);
    reading->entry = json_object_ref(entry);
    reading->node = g_strdup(node);
    reading->images = storage_section_folder(section, "images");
    reading->facts.is_shared = storage_section_is_shared(section);
    reading->facts.is_default_dir = strcmp(reading->path, DEFAULT_DIR) == 0;
    return reading;
}

/* ------------------------------------------------------------------ reading */

/* Listing a directory makes an NFS client forget that it has found a name missing there. */
static int
stat_fresh(Files *files, const char *directory, const char *name, FileInfo *info)
{
    g_autofree char *path = g_build_filename(directory, name, nullptr);
    int failed = files_stat(files, path, info);

    if (failed != ENOENT) {
        return failed;
    }
    g_ptr_array_unref(files_names(files, directory));
    return files_stat(files, path, info);
}

/* @id: (out): "" if there is no valid mark. Returns: 0 or an errno */
static int
read_mark(Files *files, const char *directory, char id[static ID_LENGTH + 1], int64_t *marked_s)
{
    g_autofree char *path = g_build_filename(directory, MARK_NAME, nullptr);
    FileInfo info = {};
    int failed = stat_fresh(files, directory, MARK_NAME, &info);

    memset(id, 0, ID_LENGTH + 1);
    if (failed != 0 || info.is_folder || info.size_bytes < ID_LENGTH) {
        return failed == ENOENT || failed == ENOTDIR ? 0 : failed;
    }
    if (files_read(files, path, id, ID_LENGTH, 0) < 0) {
        return EIO;
    }
    if (!g_uuid_string_is_valid(id)) {
        id[0] = '\0';
    }
    *marked_s = info.ctime_s;
    return 0;
}

/* Returns: (transfer full): @path without links. Its last parts need not exist. */
static char *
resolve(const char *path)
{
    g_autofree char *real = realpath(path, nullptr);

    if (real != nullptr || strcmp(path, "/") == 0) {
        return g_strdup(real != nullptr ? real : path);
    }
    g_autofree char *plain = g_canonicalize_filename(path, "/");
    g_autofree char *parent = g_path_get_dirname(plain), *name = g_path_get_basename(plain);
    g_autofree char *above = resolve(parent);
    return g_build_filename(above, name, nullptr);
}

static char *
find_mount(const char *real_path)
{
    g_autofree char *path = g_strdup(real_path);
    struct statx info;

    for (char *slash; (slash = strrchr(path, '/')) != nullptr; *slash = '\0') {
        if (statx(AT_FDCWD, path, AT_STATX_DONT_SYNC, 0, &info) == 0
            && (info.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0) {
            return g_steal_pointer(&path);
        }
    }
    return g_strdup("/");
}

/* Returns: (nullable): the mount point of the directory for @content, if that has its own */
static const char *
content_mount(JsonObject *entry, const char *node, const char *content)
{
    JsonObject *row = storage_media_row(entry, node);
    JsonObject *mounts = row != nullptr ? q_json_object(row, "mounts") : nullptr;

    return mounts != nullptr ? q_json_string(mounts, content, nullptr) : nullptr;
}

static bool
lacks_mount(const char *directory, const char *expected)
{
    if (directory == nullptr || expected == nullptr) {
        return false;
    }
    g_autofree char *real_path = resolve(directory), *mount = find_mount(real_path);
    return strcmp(mount, expected) != 0;
}

static bool
has_file(Files *files, const char *directory, int depth)
{
    g_autoptr(GPtrArray) names = files_names(files, directory);

    for (guint i = 0; i < names->len; i++) {
        const char *name = names->pdata[i];
        g_autofree char *path = g_build_filename(directory, name, nullptr);
        FileInfo info;

        if (name[0] != '.' && files_stat(files, path, &info) == 0
            && (!info.is_folder || depth == 1 || has_file(files, path, depth - 1))) {
            return true;
        }
    }
    return false;
}

static bool
has_volumes(Files *files, const char *root, char **directories)
{
    for (char **directory = directories; *directory != nullptr; directory++) {
        g_autofree char *path = g_build_filename(root, *directory, nullptr);

        if (has_file(files, path, VOLUME_DEPTH)) {
            return true;
        }
    }
    return false;
}

static bool
was_used(const Reading *reading)
{
    for (char **directory = reading->directories; *directory != nullptr; directory++) {
        g_autofree char *path = g_build_filename(reading->path, *directory, nullptr);

        if (files_exist(reading->files, path)) {
            return true;
        }
    }
    return false;
}

/* A clone of one mount shows the directories that later mounts hide: open_tree(2). */
static bool
is_left_empty(const Reading *reading)
{
    JsonObject *row = storage_media_row(reading->entry, reading->node);

    if (row == nullptr || reading->is_remote) {
        return false;
    }
    const char *mount = q_json_string(row, "mount", ""), *path = q_json_string(row, "path", "");
    if (!g_str_has_prefix(path, mount)
        || (strcmp(mount, reading->mount) == 0 && strcmp(path, reading->real_path) == 0)) {
        return false;
    }
    int fd = open_tree(AT_FDCWD, mount, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);
    if (fd < 0) {
        return false;
    }
    g_autofree char *root = g_strdup_printf("/proc/self/fd/%d/%s", fd, path + strlen(mount));
    g_autoptr(Files) files = files_open(nullptr, nullptr);
    char id[ID_LENGTH + 1];
    int64_t marked_s = 0;
    bool is_empty = read_mark(files, root, id, &marked_s) == 0 && *id != '\0'
                    && strcmp(id, q_json_string(row, "id", "")) == 0
                    && marked_s == q_json_int(row, "marked", 0)
                    && !has_volumes(files, root, reading->directories);
    close(fd);
    return is_empty;
}

static void
read_medium(gpointer data)
{
    Reading *reading = data;
    MediumFacts *facts = &reading->facts;

    /* The mark is read first, which triggers an automount. */
    reading->errnum = read_mark(reading->files, reading->path, reading->id, &facts->marked_s);
    reading->real_path = reading->is_remote ? g_strdup(reading->path) : resolve(reading->path);
    reading->mount = reading->is_remote ? g_strdup(reading->path) : find_mount(reading->real_path);
    facts->id = reading->id;
    facts->mount = reading->mount;
    reading->lacks_images_mount =
        lacks_mount(reading->images, content_mount(reading->entry, reading->node, "images"));
    if (!storage_media_is_expected(reading->entry, reading->node, facts)) {
        facts->has_volumes = has_volumes(reading->files, reading->path, reading->directories);
        facts->was_used = was_used(reading);
        facts->left_empty = is_left_empty(reading);
    }
}

static MediumVerdict
judge(const Reading *reading)
{
    MediumVerdict verdict = storage_media_judge(reading->entry, reading->node, &reading->facts);

    return verdict == MEDIUM_EXPECTED && reading->lacks_images_mount ? MEDIUM_UNMOUNTED : verdict;
}

/* A node that has never read the mark treats an unreadable one like a medium without a mark. */
static bool
check_readable(const Reading *reading, GError **error)
{
    JsonObject *row = storage_media_row(reading->entry, reading->node);

    if (reading->errnum == 0 || row == nullptr || !json_object_has_member(row, "id")) {
        return true;
    }
    g_autoptr(GError) cause = nullptr;
    storage_open_error(&cause, reading->errnum, reading->path);
    return q_wrap_error(error, cause, cause->code == Q_ERROR_NOT_FOUND ? Q_ERROR_IO : cause->code,
                        "cannot read its mark " MARK_NAME ": %s", cause->message);
}

bool
storage_takes_mark(const QSection *section)
{
    g_autofree char *path = storage_section_path(section);

    return storage_type_of(section)->layout == STORAGE_LAYOUT_FILES && path != nullptr
           && path[0] == '/';
}

bool
storage_mark_judge(const QSection *section, JsonObject *entry, const char *node,
                   MediumVerdict *verdict, GError **error)
{
    Reading *started = reading_new(section, entry, node, error);

    if (started == nullptr) {
        return false;
    }
    if (started->is_remote) {
        read_medium(started); /* libnfs has a timeout of its own */
    } else if (!storage_within(READ_MS, read_medium, started, reading_free)) {
        g_autofree char *path = storage_section_path(section);

        return q_set_error(error, Q_ERROR_TIMEOUT, "'%s' does not respond within %d ms", path,
                           READ_MS);
    }
    g_autoptr(Reading) reading = started;
    if (!check_readable(reading, error)) {
        return false;
    }
    *verdict = judge(reading);
    return true;
}

static bool
refuse_unmounted(const char *id, const char *node, const char *mount, const char *path,
                 GError **error)
{
    g_autofree char *adopt = medium_adopt_command(MEDIUM_UNMOUNTED, id, node);

    return q_set_error(error, Q_ERROR_IO,
                       "its file system is not mounted at '%s': mount it. Only if '%s' is meant to "
                       "be a plain directory, run: %s",
                       mount, path, adopt);
}

bool
storage_mark_check_content(const QSection *section, JsonObject *entry, const char *node,
                           const char *content, GError **error)
{
    const char *mount = content_mount(entry, node, content);
    g_autofree char *directory = storage_section_folder(section, content);

    return !lacks_mount(directory, mount)
           || refuse_unmounted(q_section_id(section), node, mount, directory, error);
}

bool
storage_mark_refuse(const QSection *section, JsonObject *entry, const char *node,
                    MediumVerdict verdict, GError **error)
{
    const char *id = q_section_id(section);
    g_autofree char *path = storage_section_path(section);
    g_autofree char *adopt = medium_adopt_command(verdict, id, node);

    if (verdict == MEDIUM_UNMOUNTED) {
        return storage_mark_check_content(section, entry, node, "images", error)
               && refuse_unmounted(id, node, storage_media_mount(entry, node), path, error);
    }
    if (verdict == MEDIUM_NOT_SHARED) {
        g_autofree char *unshare = g_strdup_printf("pvesm set %s --shared 0", id);

        return q_set_error(error, Q_ERROR_IO,
                           "'%s' is not the directory that the other nodes share: mount that "
                           "there. If each node has its own, run: %s",
                           path, storage_type_of(section)->always_shared ? adopt : unshare);
    }
    return q_set_error(
        error, Q_ERROR_IO,
        "'%s' lacks the storage's mark, so it is another medium, an older copy, or erased: "
        "mount the right one. To use this one from now on, run: %s",
        path, adopt);
}

/* ------------------------------------------------------------------ writing */

/* Of several nodes that mark a shared medium at once, the first one wins. */
static void
write_mark(const QSection *section, Reading *reading, bool replaces)
{
    g_autofree char *id = g_uuid_string_random();
    g_autofree char *path = g_build_filename(reading->path, MARK_NAME, nullptr);
    g_autofree char *draft = g_strdup_printf("%s.%s", path, id);
    g_autofree char *text = g_strdup_printf(
        "%s\nQuorate recognizes this storage by this file. Do not remove or copy it.\n", id);
    g_autofree char *root = storage_untrusted_root(section);

    if (files_write(reading->files, draft, text) == 0) {
        int fd = reading->is_remote ? -1 : storage_open_beneath(root, draft, O_RDONLY, 0);

        if (fd >= 0) {
            fchmod(fd, MARK_MODE); /* CIFS may have no modes */
            close(fd);
        }
        if (files_publish(reading->files, draft, path) == EEXIST && replaces
            && read_mark(reading->files, reading->path, reading->id, &(int64_t){}) == 0
            && *reading->id == '\0' && files_remove(reading->files, path) == 0) {
            files_publish(reading->files, draft, path);
        }
    }
    files_remove(reading->files, draft);
    read_mark(reading->files, reading->path, reading->id, &reading->facts.marked_s);
}

/* Returns: 0 or an errno */
static int
find_sign(const Reading *reading, const char *node)
{
    g_autofree char *name = g_strconcat(SIGN_PREFIX, node, nullptr);

    return stat_fresh(reading->files, reading->path, name, &(FileInfo){});
}

static bool
sign(const Reading *reading, MarkAction action)
{
    g_autofree char *path = g_strconcat(reading->path, "/" SIGN_PREFIX, reading->node, nullptr);
    JsonObject *row = storage_media_row(reading->entry, reading->node);
    bool was_signed = row != nullptr && q_json_bool(row, "signed", false);
    int failed = find_sign(reading, reading->node);

    if (failed == ENOENT && (action != MARK_READ || was_signed)) {
        return files_create(reading->files, path) == 0;
    }
    return failed == 0 || (failed != ENOENT && was_signed);
}

static void
add_signs(JsonObject *row, const Reading *reading, MarkAction action)
{
    g_autoptr(GPtrArray) nodes = storage_media_nodes(reading->entry);
    g_autoptr(GPtrArray) lacks = g_ptr_array_new();

    json_object_set_boolean_member(row, "signed", sign(reading, action));
    for (guint i = 0; i < nodes->len; i++) {
        JsonObject *other = storage_media_row(reading->entry, nodes->pdata[i]);

        if (strcmp(nodes->pdata[i], reading->node) != 0 && q_json_bool(other, "signed", false)
            && strcmp(q_json_string(other, "id", ""), reading->id) == 0
            && find_sign(reading, nodes->pdata[i]) == ENOENT) {
            g_ptr_array_add(lacks, nodes->pdata[i]);
        }
    }
    if (lacks->len > 0) {
        json_object_set_array_member(row, "lacks", q_json_strings(lacks));
    }
}

/* A recorded mount point that is missing stays expected until the storage is adopted. */
static void
add_content_mounts(JsonObject *row, const QSection *section, const Reading *reading,
                   bool keeps_missing)
{
    g_auto(GStrv) contents = storage_section_content(section);
    g_autoptr(JsonObject) mounts = json_object_new();

    for (char **content = contents; !reading->is_remote && *content != nullptr; content++) {
        g_autofree char *directory = storage_section_folder(section, *content);
        g_autofree char *real_path = directory != nullptr ? resolve(directory) : nullptr;
        g_autofree char *found = real_path != nullptr ? find_mount(real_path) : nullptr;
        const char *mount =
            keeps_missing ? content_mount(reading->entry, reading->node, *content) : nullptr;

        mount = mount != nullptr ? mount : found;
        if (mount != nullptr && strcmp(mount, reading->mount) != 0) {
            json_object_set_string_member(mounts, *content, mount);
        }
    }
    if (json_object_get_size(mounts) > 0) {
        json_object_set_object_member(row, "mounts", g_steal_pointer(&mounts));
    }
}

JsonObject *
storage_mark_row(const QSection *section, JsonObject *entry, const char *node, MarkAction action,
                 GError **error)
{
    g_autoptr(Reading) reading = reading_new(section, entry, node, error);

    if (reading == nullptr) {
        return nullptr;
    }
    read_medium(reading);
    MediumVerdict verdict = judge(reading);
    if (action != MARK_ADOPT && (!check_readable(reading, error) || verdict > MEDIUM_NEW)) {
        return nullptr;
    }
    /* A medium that has refused its mark is tried again only by a probe that writes. */
    JsonObject *before = storage_media_row(entry, node);
    bool has_refused = before != nullptr && !json_object_has_member(before, "id")
                       && strcmp(q_json_string(before, "mount", ""), reading->mount) == 0;
    action = verdict == MEDIUM_NEW && !has_refused ? MAX(action, MARK_WRITE) : action;
    if (*reading->id == '\0' && reading->errnum == 0 && action != MARK_READ) {
        write_mark(section, reading, action == MARK_ADOPT);
    }
    JsonObject *row = json_object_new();
    json_object_set_string_member(row, "path", reading->real_path);
    json_object_set_string_member(row, "mount", reading->mount);
    if (action == MARK_ADOPT || reading->facts.is_default_dir
        || (verdict == MEDIUM_EXPECTED && q_json_bool(before, "plain", false))) {
        json_object_set_boolean_member(row, "plain", true);
    }
    add_content_mounts(row, section, reading, action != MARK_ADOPT && verdict == MEDIUM_EXPECTED);
    if (*reading->id != '\0') {
        json_object_set_string_member(row, "id", reading->id);
        json_object_set_int_member(row, "marked", reading->facts.marked_s);
        add_signs(row, reading, action);
    }
    return row;
}

JsonObject *
storage_mark_new_entry(const QSection *section, const char *node)
{
    JsonObject *entry = json_object_new();

    json_object_set_boolean_member(entry, "added", true);
    if (!storage_takes_mark(section) || !storage_type_is_host_directory(storage_type_of(section))
        || storage_section_is_disabled(section) || !storage_section_is_on(section, node)) {
        return entry;
    }
    g_autoptr(JsonObject) empty = json_object_new();
    Reading *reading = reading_new(section, empty, node, nullptr);
    if (reading != nullptr && storage_within(READ_MS, read_medium, reading, reading_free)) {
        JsonObject *nodes = json_object_new();

        json_object_set_object_member(nodes, node, q_json_with_string("mount", reading->mount));
        json_object_set_object_member(entry, "nodes", nodes);
        reading_free(reading);
    }
    return entry;
}
