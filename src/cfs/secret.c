#include "cfs/secret.h"
#include <string.h>

/* clang-format off */
static const struct {
    const char *paths; /* a pattern; its "*" takes slashes too */
    const char *mark;  /* in the content; NULL: whatever it is */
} secrets[] = {
    { "*-ssl.key*",    NULL },
    { "*",             "PRIVATE KEY-----" },
    { "*fence.cfg*",   NULL },          /* passwords of power devices */
    { "*",             "cipassword:" }, /* of a guest's first user */
    { "*",             "http_proxy:" }, /* may have user and password in it */
    { "*domains.cfg*", "client-key" },  /* of an OpenID realm that was taken over from elsewhere */
    { "*",             "type=yubico" }, /* a realm's key for that service */
};
/* clang-format on */

static bool
is_proxys_key(const char *path, const char *node)
{
    g_autofree char *own = g_strdup_printf("nodes/%s/", node);

    return strcmp(path, "pve-www.key") == 0
           || (g_str_has_prefix(path, own) && strchr(path + strlen(own), '/') == NULL);
}

bool
cfs_secret_is_roots(const Tree *tree, const TreeEntry *entry, const char *node)
{
    g_autofree char *path = tree_path(tree, entry);
    gsize length = 0;
    const char *text = entry->type == TREE_FILE ? g_bytes_get_data(entry->data, &length) : NULL;

    if (entry->type != TREE_FILE || is_proxys_key(path, node)) {
        return false;
    }
    for (size_t i = 0; i < G_N_ELEMENTS(secrets); i++) {
        const char *mark = secrets[i].mark;

        if (g_pattern_match_simple(secrets[i].paths, path)
            && (mark == NULL || (length > 0 && memmem(text, length, mark, strlen(mark)) != NULL))) {
            return true;
        }
    }
    return false;
}
