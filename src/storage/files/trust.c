#include "storage/files/trust.h"
#include <string.h>
#include "storage/config/remembered.h"
#include "storage/core/type.h"
#include "storage/files/open_volume.h"
#include "storage/node/share_mounts.h"

constexpr int LINKS_MAX = 40; /* as the kernel */

/* ------------------------------------------------------------------ mounts */

/* Returns: (nullable): the one of @points that holds @path */
static const char *
find_point(const GPtrArray *points, const char *path)
{
    for (guint i = 0; i < points->len; i++) {
        if (storage_path_beneath(points->pdata[i], path) != nullptr) {
            return points->pdata[i];
        }
    }
    return nullptr;
}

/* Returns: (transfer full) (nullable): @path with its first link replaced, if that is the host's */
static char *
follow_host_link(const ShareMounts *mounts, const char *path)
{
    for (const char *end = path; *end != '\0';) {
        end = strchrnul(end + 1, '/');
        g_autofree char *head = g_strndup(path, end - path);

        if (find_point(mounts->shares, head) != nullptr
            || find_point(mounts->fuse, head) != nullptr) {
            break;
        }
        g_autofree char *target = g_file_read_link(head, nullptr);
        if (target != nullptr) {
            g_autofree char *parent = g_path_get_dirname(head);
            g_autofree char *replaced = g_strconcat(target, end, nullptr);

            return g_canonicalize_filename(replaced, parent);
        }
    }
    return nullptr;
}

/* @on_share: (out) (transfer full) (optional): @path by its name on the mount.
 * Returns: (nullable): the one of @points to which @path leads */
static const char *
find_mount(const ShareMounts *mounts, const GPtrArray *points, const char *path, char **on_share)
{
    g_autofree char *resolved = g_canonicalize_filename(path, "/");

    for (int links = 0; points->len > 0 && links < LINKS_MAX; links++) {
        char *next = follow_host_link(mounts, resolved);

        if (next == nullptr) {
            break;
        }
        g_free(resolved);
        resolved = next;
    }
    const char *point = find_point(points, resolved);
    if (point != nullptr && on_share != nullptr) {
        *on_share = g_steal_pointer(&resolved);
    }
    return point;
}

bool
storage_path_is_on_share(const char *path)
{
    g_auto(ShareMounts) mounts = share_mounts_read();

    return find_mount(&mounts, mounts.shares, path, nullptr) != nullptr;
}

char *
storage_private_mount_of(const char *path)
{
    g_auto(ShareMounts) mounts = share_mounts_read();

    return g_strdup(find_mount(&mounts, mounts.private, path, nullptr));
}

/* ------------------------------------------------------------------ storages */

bool
storage_is_on_share(const QSection *section)
{
    const StorageType *type = storage_type_of(section);

    if (type->layout != STORAGE_LAYOUT_FILES || type->client == STORAGE_CLIENT_MOUNT) {
        return type->client == STORAGE_CLIENT_MOUNT;
    }
    g_auto(ShareMounts) mounts = share_mounts_read();
    g_auto(GStrv) contents = storage_section_content(section);
    for (char **content = contents; mounts.shares->len > 0 && *content != nullptr; content++) {
        g_autofree char *directory = storage_section_folder(section, *content);

        if (directory != nullptr
            && find_mount(&mounts, mounts.shares, directory, nullptr) != nullptr) {
            return true;
        }
    }
    return false;
}

bool
storage_is_trusted(const QSection *section)
{
    StorageTrust option = storage_trust_option(section);

    return option == STORAGE_TRUST_ON
           || (option == STORAGE_TRUST_UNSET && !storage_is_on_share(section));
}

char *
storage_untrusted_root(const QSection *section)
{
    if (section == nullptr || storage_is_trusted(section)) {
        return nullptr;
    }
    char *root = storage_section_path(section);
    for (size_t length = strlen(root); length > 1 && root[length - 1] == '/'; length--) {
        root[length - 1] = '\0';
    }
    return root;
}

static bool
has_volume_at(const QSection *section, const char *content, const char *path)
{
    g_auto(GStrv) contents = storage_section_content(section);
    g_autofree char *directory = g_strv_contains((const char *const *)contents, content)
                                     ? storage_section_folder(section, content)
                                     : nullptr;

    return directory != nullptr && storage_path_beneath(directory, path) != nullptr;
}

const QSection *
storage_section_of_path(const StorageConfig *config, const char *path)
{
    g_autoptr(GPtrArray) ids = storage_config_ids(config);
    const QSection *innermost = nullptr;
    const char *shortest = path;

    for (guint i = 0; i < ids->len; i++) {
        const QSection *section = storage_config_find(config, ids->pdata[i], nullptr);
        g_autofree char *root = storage_section_path(section);
        const char *rest = root != nullptr ? storage_path_beneath(root, path) : nullptr;

        if (rest != nullptr && storage_is_trusted(section)
            && (has_volume_at(section, "images", path) || has_volume_at(section, "iso", path))) {
            return section;
        }
        if (rest != nullptr
            && (rest > shortest || (rest == shortest && !storage_is_trusted(section)))) {
            innermost = section;
            shortest = rest;
        }
    }
    return innermost;
}

char *
storage_untrusted_root_of(const StorageConfig *config, const char *path)
{
    return storage_untrusted_root(storage_section_of_path(config, path));
}

char *
storage_locate_path(const char *path, char **root)
{
    g_autofree char *text = storage_remembered_config();
    g_autoptr(StorageConfig) config = storage_config_parse(text);
    g_autofree char *plain = g_canonicalize_filename(path, "/"), *on_share = nullptr;
    const QSection *section = storage_section_of_path(config, plain);
    g_auto(ShareMounts) mounts = share_mounts_read();

    *root = storage_untrusted_root(section);
    if (*root != nullptr) {
        return g_steal_pointer(&plain);
    }
    const char *point = find_mount(&mounts, mounts.shares, plain, &on_share);
    if (point == nullptr
        || (section != nullptr && storage_trust_option(section) == STORAGE_TRUST_ON)) {
        return g_strdup(path);
    }
    /* A trusted storage around the share, such as one on /mnt, says nothing about the share. */
    section = storage_section_of_path(config, on_share);
    if (section == nullptr || storage_trust_option(section) != STORAGE_TRUST_ON) {
        *root = storage_untrusted_root(section);
        *root = *root != nullptr ? *root : g_strdup(point);
    }
    return g_steal_pointer(&on_share);
}
