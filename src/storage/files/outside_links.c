#include "storage/files/outside_links.h"
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include "base/sorted.h"
#include "storage/files/open.h"

enum { IMAGE_LEVELS = 3 }; /* images/100/vm-100-disk-0/disk.raw on btrfs */

typedef struct {
    const char *root, *real_root;
    bool is_trusted;
    bool needs_approval; /* only the links that the kernel refuses, wherever they lead */
    GPtrArray *found;
} Search;

/* The kernel refuses every absolute link, but one that is followed may lead back inside. */
static bool
leads_outside(const Search *search, const char *link)
{
    int fd = storage_open_strictly(search->root, link, O_PATH, 0);
    bool is_refused = fd < 0 && (errno == EXDEV || errno == ELOOP);
    g_auto(StoragePin) pin = { 0 };

    if (fd >= 0) {
        close(fd);
    }
    bool is_followed = !search->needs_approval
                       && (search->is_trusted || storage_pin(search->root, link, &pin) == 0);
    g_autofree char *target = is_followed ? realpath(link, NULL) : NULL;
    return target != NULL ? storage_path_beneath(search->real_root, target) == NULL : is_refused;
}

static bool
add_if_outside(const Search *search, const char *path)
{
    if (!g_file_test(path, G_FILE_TEST_IS_SYMLINK) || !leads_outside(search, path)) {
        return false;
    }
    if (!g_ptr_array_find_with_equal_func(search->found, path, g_str_equal, NULL)) {
        g_ptr_array_add(search->found, g_strdup(path));
    }
    return true;
}

static void
// NOLINTNEXTLINE(misc-no-recursion): @levels bounds it
search_directory(const Search *search, const char *directory, int levels)
{
    DIR *entries = opendir(directory);

    if (entries == NULL) {
        return;
    }
    for (const struct dirent *entry; (entry = readdir(entries)) != NULL;) {
        if (entry->d_type == DT_REG || entry->d_name[0] == '.'
            || g_str_has_suffix(entry->d_name, ".subvol")) {
            continue;
        }
        g_autofree char *path = g_build_filename(directory, entry->d_name, NULL);
        if ((!add_if_outside(search, path) || search->needs_approval) && levels > 1) {
            search_directory(search, path, levels - 1);
        }
    }
    closedir(entries);
}

/* "template" may be the link, or "template/iso". */
static bool
is_reached_by_link(const Search *search, const char *folder)
{
    const char *end = storage_path_beneath(search->root, folder);

    while (end != NULL && *end != '\0') {
        end = strchrnul(end + 1, '/');
        g_autofree char *level = g_strndup(folder, end - folder);

        if (add_if_outside(search, level)) {
            return true;
        }
    }
    return false;
}

static GPtrArray *
find_links(const QSection *section, bool needs_approval)
{
    g_autofree char *root = storage_section_path(section);
    g_autofree char *real_root = root != NULL ? realpath(root, NULL) : NULL;
    g_auto(GStrv) contents = storage_section_content(section);
    Search search = { root, real_root, storage_is_trusted(section), needs_approval,
                      g_ptr_array_new_with_free_func(g_free) };

    for (char **content = contents; real_root != NULL && *content != NULL; content++) {
        g_autofree char *folder = storage_section_folder(section, *content);

        if (folder != NULL && (!is_reached_by_link(&search, folder) || needs_approval)) {
            search_directory(&search, folder, strcmp(*content, "images") == 0 ? IMAGE_LEVELS : 1);
        }
    }
    g_ptr_array_sort(search.found, q_strcmp_ptr);
    return search.found;
}

GPtrArray *
storage_outside_links(const QSection *section)
{
    return find_links(section, false);
}

GPtrArray *
storage_links_to_approve(const QSection *section)
{
    return find_links(section, true);
}
