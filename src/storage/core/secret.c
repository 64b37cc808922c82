#include "storage/core/secret.h"
#include <string.h>
#include "base/section_config.h"

#define CONF_MARK "# Made from storage.cfg"

static char *
path_of(const StorageTypeSecret *secret, const char *id)
{
    return g_strconcat(secret->directory, "/", id, secret->extension, NULL);
}

char *
storage_secret_path(const char *type, const char *key, const char *id)
{
    const StorageType *found = storage_type_find(type);

    if (found != NULL && g_strcmp0(found->second_secret.key, key) == 0) {
        return path_of(&found->second_secret, id);
    }
    return found != NULL && g_strcmp0(found->secret.key, key) == 0 ? path_of(&found->secret, id)
                                                                   : NULL;
}

char *
storage_secret_text(const char *type, const char *value)
{
    const StorageTypeSecret *secret = &storage_type_find(type)->secret;
    g_autofree char *text = g_strchomp(g_strdup(value));
    /* CephFS reads the bare key, and `ceph auth get` prints a keyring. */
    g_autoptr(GRegex) line =
        g_regex_new("^\\s*key\\s*=\\s*(\\S+)", G_REGEX_MULTILINE | G_REGEX_RAW, 0, NULL);
    g_autoptr(GMatchInfo) match = NULL;
    g_autofree char *key = secret->is_bare_key && g_regex_match(line, value, 0, &match)
                               ? g_match_info_fetch(match, 1)
                               : NULL;

    return g_strconcat(secret->prefix, key != NULL ? key : text, secret->suffix, NULL);
}

char **
storage_secret_paths(const char *id)
{
    GPtrArray *paths = g_ptr_array_new();

    for (const StorageType *type = storage_types; type->type != NULL; type++) {
        g_autofree char *path = type->secret.key != NULL ? path_of(&type->secret, id) : NULL;

        if (path != NULL && !g_ptr_array_find_with_equal_func(paths, path, g_str_equal, NULL)) {
            g_ptr_array_add(paths, g_steal_pointer(&path));
        }
        if (type->second_secret.key != NULL) {
            g_ptr_array_add(paths, path_of(&type->second_secret, id));
        }
    }
    g_ptr_array_add(paths, storage_ceph_conf_path(id));
    g_ptr_array_add(paths, NULL);
    return (char **)g_ptr_array_free(paths, FALSE);
}

char *
storage_ceph_conf_path(const char *id)
{
    return g_strdup_printf("priv/ceph/%s.conf", id);
}

char *
storage_ceph_conf_text(const char *id, const char *monitors, bool has_key)
{
    g_auto(GStrv) list = q_split_list(monitors);
    g_autofree char *hosts = g_strjoinv(",", list);
    g_autofree char *keyring = storage_secret_path("rbd", "keyring", id);
    g_autofree char *auth =
        has_key ? g_strconcat("cephx\nkeyring = /etc/pve/", keyring, NULL) : g_strdup("none");

    return g_strdup_printf(CONF_MARK "\n[global]\n# monhost %s\nmon_host = %s\n"
                                     "auth_client_required = %s\n",
                           hosts, hosts, auth);
}

bool
storage_ceph_conf_is_ours(const char *text)
{
    return g_str_has_prefix(text, CONF_MARK "\n");
}
