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

StorageTrust
storage_trust_option(const QSection *section)
{
    if (!has_files(section) || q_section_get(section, "trusted", NULL) == NULL) {
        return STORAGE_TRUST_UNSET;
    }
    return q_section_get_bool(section, "trusted", false) ? STORAGE_TRUST_ON : STORAGE_TRUST_OFF;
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
