#include "storage/core/file_name.h"
#include <string.h>
#include "base/property_string.h"

#define LENGTH_MAX 255

/* clang-format off */
static const struct {
    const char *content, *pattern, *endings;
} kinds[] = {
    { "iso",    ".+\\.([Ii][Ss][Oo]|[Ii][Mm][Gg])",    ".iso .img" },
    { "vztmpl", ".+\\.tar(\\.(gz|xz|zst|bz2))?",       ".tar .tar.gz .tar.xz .tar.zst .tar.bz2" },
    { "import", ".+\\.(ova|qcow2|raw|vmdk)",           ".ova .qcow2 .raw .vmdk" },
};
/* clang-format on */

char *
storage_file_name(const char *given, const char *content, GError **error)
{
    const char *slash = strrchr(given, '/');
    const char *name = slash != NULL ? slash + 1 : given;
    const char *backslash = strrchr(name, '\\');
    g_autofree char *clean = g_strdup(backslash != NULL ? backslash + 1 : name);

    for (char *c = clean; *c != '\0'; c++) {
        if (!g_ascii_isalnum(*c) && strchr("_.-", *c) == NULL) {
            *c = '_';
        }
    }
    for (size_t i = 0; i < G_N_ELEMENTS(kinds); i++) {
        if (strcmp(kinds[i].content, content) != 0) {
            continue;
        }
        if (clean[0] == '.' || strlen(clean) > LENGTH_MAX || !q_matches(kinds[i].pattern, clean)) {
            q_set_error(error, Q_ERROR_INVALID,
                        "wrong file extension or name '%s': files of content '%s' end with one of "
                        "%s",
                        clean, content, kinds[i].endings);
            q_error_add_reason(error, Q_REASON_CONTENT_TYPE);
            return NULL;
        }
        return g_steal_pointer(&clean);
    }
    q_set_error(error, Q_ERROR_INVALID, "files of content '%s' cannot be uploaded", content);
    q_error_add_reason(error, Q_REASON_CONTENT_TYPE);
    return NULL;
}
