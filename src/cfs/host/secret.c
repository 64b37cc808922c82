#include "cfs/host/secret.h"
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

/* (transfer full): @text without the differences that readers of configuration files ignore */
static char *
fold(const char *text, size_t length)
{
    char *folded = g_malloc(length + 1), *end = folded;

    for (size_t i = 0; i < length; i++) {
        if (g_ascii_isgraph(text[i]) || text[i] == '\n') {
            *end++ = text[i] == '-' ? '_' : text[i] == '=' ? ':' : g_ascii_tolower(text[i]);
        }
    }
    *end = '\0';
    return folded;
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
    g_autofree char *folded = fold(text, length);
    for (size_t i = 0; i < G_N_ELEMENTS(secrets); i++) {
        const char *given = secrets[i].mark;
        g_autofree char *mark = given != NULL ? fold(given, strlen(given)) : NULL;

        if (g_pattern_match_simple(secrets[i].paths, path)
            && (mark == NULL || strstr(folded, mark) != NULL)) {
            return true;
        }
    }
    return false;
}
