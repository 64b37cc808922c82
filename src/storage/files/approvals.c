#include "storage/files/approvals.h"
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>
#include "base/json_fields.h"
#include "cfs/client/conversion.h"
#include "cfs/client/queries.h"
#include "storage/core/qcow2_links.h"
#include "storage/files/files.h"
#include "storage/files/open.h"

constexpr int LINKS_MAX = 8;
constexpr size_t HEAD_BYTES = 65536;

/* ------------------------------------------------------------------ the files */

JsonObject *
approvals_read(CfsClient *cfs, const char *file, uint64_t *version, GError **error)
{
    g_autofree char *text = cfs_read_or_empty(cfs, file, version, error);

    return text != nullptr ? q_json_parse_or_empty(text) : nullptr;
}

/* Returns: whether @approvals has changed */
static bool
merge(JsonObject *approvals, JsonObject *added)
{
    g_autoptr(GList) keys = json_object_get_members(added);
    bool has_changed = false;

    for (const GList *key = keys; key != nullptr; key = key->next) {
        const char *value = q_json_string(added, key->data, "");

        has_changed |= g_strcmp0(q_json_string(approvals, key->data, nullptr), value) != 0;
        json_object_set_string_member(approvals, key->data, value);
    }
    return has_changed;
}

static char *
merge_text(const char *text, gpointer added, GError **error)
{
    g_autoptr(JsonObject) approvals = q_json_parse_or_empty(text);

    merge(approvals, added);
    return q_json_object_text(approvals, Q_JSON_COMPACT);
}

bool
approvals_add(CfsClient *cfs, const char *file, JsonObject *added, GError **error)
{
    g_autoptr(JsonObject) approvals = approvals_read(cfs, file, nullptr, error);

    return approvals != nullptr
           && (!merge(approvals, added) || cfs_modify(cfs, file, merge_text, added, error));
}

char *
approvals_awaited_key(const QSection *section, const char *node)
{
    return g_strjoin(" ", "awaited", section != nullptr ? q_section_id(section) : "/",
                     section == nullptr || !storage_section_is_shared(section) ? node : nullptr,
                     nullptr);
}

bool
approvals_are_awaited(CfsClient *cfs, const QSection *section)
{
    if ((section != nullptr && storage_trust_option(section) != STORAGE_TRUST_UNSET)
        || !cluster_conversion_is_pending(cfs, APPROVALS_CONVERSION)) {
        return false;
    }
    g_autoptr(JsonObject) approvals = approvals_read(cfs, APPROVALS_FILE, nullptr, nullptr);
    g_autofree char *key = approvals_awaited_key(section, cfs_client_node(cfs));
    return approvals != nullptr
           && (!json_object_has_member(approvals, APPROVALS_LISTED)
               || json_object_has_member(approvals, key));
}

/* The conversion ends its wait in the update that approves, so the wait is checked first.
 * Returns: (transfer full) (nullable). @is_awaited: (out): for the storage at @path */
static JsonObject *
fetch(const char *path, bool *is_awaited)
{
    g_autoptr(CfsClient) cfs = cfs_client_connect("approvals", nullptr);
    g_autofree char *text =
        cfs != nullptr ? cfs_read_or_empty(cfs, "storage.cfg", nullptr, nullptr) : nullptr;
    g_autoptr(StorageConfig) config = storage_config_parse(text);
    const QSection *section = storage_section_of_path(config, path);

    *is_awaited = text != nullptr && approvals_are_awaited(cfs, section);
    return text != nullptr ? approvals_read(cfs, APPROVALS_FILE, nullptr, nullptr) : nullptr;
}

char *
storage_approval_remedy(const char *name)
{
    g_autofree char *word =
        q_matches("[A-Za-z0-9_.:/+=-]+", name) ? g_strdup(name) : g_shell_quote(name);

    return g_strconcat(". Review it, then run as root: pvesm approve ", word, nullptr);
}

/* ------------------------------------------------------------------ symbolic links */

static bool
is_refused(const char *root, const char *path)
{
    int fd = storage_open_strictly(root, path, O_PATH, 0);

    if (fd >= 0) {
        close(fd);
    }
    return fd < 0 && (errno == EXDEV || errno == ELOOP);
}

/* A path, and the directory in which it has to stay; NULL once it has reached trusted files. */
typedef struct {
    char *root, *path;
} Place;

static void
place_clear(Place *place)
{
    g_free(place->root);
    g_free(place->path);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Place, place_clear)

/* Replaces the first link that the kernel refuses by its target. That is done on the text of the
 * path, so a later change of the link or of its directory has no effect.
 * @approves: the link is added to @approvals; otherwise it has to be there */
static bool
follow_link(Place *place, JsonObject *approvals, bool approves)
{
    for (const char *end = place->path; *end != '\0';) {
        end = strchrnul(end + 1, '/');
        g_autofree char *link = g_strndup(place->path, end - place->path);
        g_autofree char *target = g_file_read_link(link, nullptr);
        bool is_inside = storage_path_beneath(place->root, link) != nullptr;

        if (target == nullptr || !is_refused(place->root, is_inside ? link : place->root)) {
            continue;
        }
        g_autofree char *key = g_strconcat("link ", link, nullptr);
        if (approves && g_utf8_validate(key, -1, nullptr) && g_utf8_validate(target, -1, nullptr)) {
            json_object_set_string_member(approvals, key, target);
        }
        if (g_strcmp0(q_json_string(approvals, key, nullptr), target) != 0) {
            return false;
        }
        g_autofree char *parent = g_path_get_dirname(link);
        g_autofree char *replaced = g_strconcat(target, end, nullptr);
        g_autofree char *next = g_canonicalize_filename(replaced, parent);
        place_clear(place);
        place->path = storage_locate_path(next, &place->root);
        return true;
    }
    return false;
}

/* Returns: whether @place has become one that the kernel accepts */
static bool
follow_links(Place *place, JsonObject *approvals, bool approves)
{
    if (storage_path_beneath(place->root, place->path) == nullptr) {
        return false;
    }
    for (int links = 0; links < LINKS_MAX && follow_link(place, approvals, approves); links++) {
        if (place->root == nullptr || !is_refused(place->root, place->path)) {
            return true;
        }
    }
    return false;
}

void
approvals_add_links(JsonObject *approvals, const char *root, const char *path)
{
    g_auto(Place)
        place = { g_canonicalize_filename(root, "/"), g_canonicalize_filename(path, "/") };

    follow_links(&place, approvals, true);
}

char *
storage_follow_approved(const char *root, const char *path, char **target_root)
{
    bool is_awaited = false;
    g_autoptr(JsonObject) approvals = fetch(root, &is_awaited);
    g_auto(Place)
        place = { g_canonicalize_filename(root, "/"), g_canonicalize_filename(path, "/") };

    if (is_awaited) {
        return g_strdup(path);
    }
    if (approvals == nullptr || !follow_links(&place, approvals, false)) {
        return nullptr;
    }
    *target_root = g_steal_pointer(&place.root);
    return g_steal_pointer(&place.path);
}

/* ------------------------------------------------------------------ backing and data files */

static char *
named_key(const char *image, const char *name)
{
    g_autofree char *plain = g_canonicalize_filename(image, "/");
    g_autofree char *directory = g_path_get_dirname(plain);
    g_autofree char *file = g_canonicalize_filename(name, directory);

    return g_strdup_printf("named %s\n%s", plain, file);
}

static void
add_name(JsonObject *approvals, const char *root, const char *image, const char *name,
         bool has_format)
{
    g_autofree char *key = name != nullptr ? named_key(image, name) : nullptr;

    if (key != nullptr && g_utf8_validate(key, -1, nullptr)
        && (!has_format || storage_path_beneath(root, strrchr(key, '\n') + 1) == nullptr)) {
        json_object_set_string_member(approvals, key, "1");
    }
}

void
approvals_add_named(JsonObject *approvals, const char *root, const char *path)
{
    g_autoptr(Files) host = files_open(nullptr, nullptr);
    g_autofree uint8_t *head = g_malloc(HEAD_BYTES);
    ssize_t length = g_str_has_suffix(path, ".qcow2") && g_file_test(path, G_FILE_TEST_IS_REGULAR)
                         ? files_read(host, path, head, HEAD_BYTES, 0)
                         : -1;
    g_auto(Qcow2Links) links = {};

    if (length > 0 && qcow2_links_parse(head, (size_t)length, &links, nullptr)) {
        add_name(approvals, root, path, links.backing, links.backing_format != nullptr);
        add_name(approvals, root, path, links.data_file, true);
    }
}

bool
storage_named_is_approved(const char *image, const char *file)
{
    bool is_awaited = false;
    g_autoptr(JsonObject) approvals = fetch(image, &is_awaited);
    g_autofree char *key = named_key(image, file);

    return is_awaited || (approvals != nullptr && json_object_has_member(approvals, key));
}
