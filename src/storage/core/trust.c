#include "storage/core/trust.h"
#include <string.h>
#include "storage/core/type.h"

/* The options of mount.nfs, mount.cifs and mount.ceph that choose a server or a directory on it. */
#define SOURCE_OPTIONS "(?i)[^=]*(addr|host|port|path|ip|unc|target|source|fs|namespace)[^=]*=.*"

static bool
has_files(const QSection *section)
{
    return storage_type_of(section)->layout == STORAGE_LAYOUT_FILES;
}

bool
storage_is_trusted(const QSection *section)
{
    return !has_files(section) || q_section_get_bool(section, "trusted", true);
}

char *
storage_untrusted_root(const QSection *section)
{
    if (section == NULL || storage_is_trusted(section)) {
        return NULL;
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
                                     : NULL;

    return directory != NULL && storage_path_beneath(directory, path) != NULL;
}

const QSection *
storage_section_of_path(const StorageConfig *config, const char *path)
{
    g_autoptr(GPtrArray) ids = storage_config_ids(config);
    const QSection *innermost = NULL;
    const char *shortest = path;

    for (guint i = 0; i < ids->len; i++) {
        const QSection *section = storage_config_find(config, ids->pdata[i], NULL);
        g_autofree char *root = storage_section_path(section);
        const char *rest = root != NULL ? storage_path_beneath(root, path) : NULL;

        if (rest != NULL && storage_is_trusted(section)
            && (has_volume_at(section, "images", path) || has_volume_at(section, "iso", path))) {
            return section;
        }
        if (rest != NULL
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

/* Returns: (transfer full): every setting that decides which files the storage shows */
static char *
describe_source(const QSection *section)
{
    static const char *const keys[] = { "path",   "server",  "export",  "share",
                                        "subdir", "monhost", "fs-name", "content-dirs" };
    g_auto(GStrv) options = g_strsplit(q_section_get(section, "options", ""), ",", -1);
    GString *text = g_string_new(q_section_type(section));

    for (size_t i = 0; i < G_N_ELEMENTS(keys); i++) {
        g_string_append_printf(text, "\n%s", q_section_get(section, keys[i], ""));
    }
    for (char **option = options; *option != NULL; option++) {
        if (q_matches(SOURCE_OPTIONS, *option)) {
            g_string_append_printf(text, "\n%s", *option);
        }
    }
    return g_string_free(text, FALSE);
}

bool
storage_has_other_files(const QSection *before, const QSection *after)
{
    g_autofree char *old = before != NULL ? describe_source(before) : NULL;
    g_autofree char *new = describe_source(after);

    return has_files(after) && g_strcmp0(old, new) != 0;
}

const char *
storage_path_beneath(const char *root, const char *path)
{
    size_t length = strlen(root);

    while (length > 0 && root[length - 1] == '/') {
        length--;
    }
    if (strncmp(path, root, length) != 0 || (path[length] != '/' && path[length] != '\0')) {
        return NULL;
    }
    return path + length + strspn(path + length, "/");
}
