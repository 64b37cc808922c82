/* Who may read and revert a file. A file holds many objects, so it takes the privileges for all. */
#include "api/cluster/options.h"
#include "api/revisions/revisions_priv.h"
#include <fnmatch.h>
#include <string.h>
#include "access/users.h"
#include "api/access/access_priv.h"
#include "base/datacenter_cfg.h"
#include "history/core/diff.h"

typedef struct {
    const char *files;
    const char *path;         /* of the ACL; a final "*" adds all paths below it */
    const char *read, *write; /* NULL: root@pam only, like the files that are not listed */
} Rule;

/* clang-format off */
static const Rule rules[] = {
    { "qemu-server/*.conf",  "/vms/{vmid}",   "VM.Audit",  "VM.Audit" }, /* and those of each option: check_vm.c */
    { "firewall/cluster.fw", "/",             "Sys.Audit", "Sys.Modify" },
    { "firewall/*.fw",       "/vms/{vmid}",   "VM.Audit",  "VM.Config.Network" },
    { "nodes/*/host.fw",     "/nodes/{node}", "Sys.Audit", "Sys.Modify" },
    { "nodes/*/config",      "/",             "Sys.Audit", "Sys.Modify" },
    { "datacenter.cfg",      "/",             "Sys.Audit", "Sys.Modify" },
    { "corosync.conf",       "/",             "Sys.Audit", NULL },
    { "ha/resources.cfg",    "/",             "Sys.Audit", "Sys.Console" },
    { "ha/rules.cfg",        "/",             "Sys.Audit", "Sys.Console" },
    { "ha/groups.cfg",       "/",             "Sys.Audit", "Sys.Console" },
    { "jobs.cfg",            "/*",            "Sys.Audit", "Sys.Modify,VM.Backup,Datastore.Allocate,Datastore.AllocateSpace" },
    { "storage.cfg",         "/storage*",     "Datastore.Audit", "Datastore.Allocate" },
    { "replication.cfg",     "/vms*",         "VM.Audit",  "VM.Replicate" },
    { "domains.cfg",         "/access/realm", "Sys.Audit", "Realm.Allocate" },
    { "notifications.cfg",   "/*",            "Mapping.Audit", "Mapping.Modify,Sys.Modify" },
    { "mapping/*.cfg",       "/mapping*",     "Mapping.Audit", "Mapping.Modify" },
    { "sdn/*.cfg",           "/sdn*",         "SDN.Allocate", "SDN.Allocate" },
    { "sdn/firewall/*.fw",   "/sdn*",         "SDN.Audit", "SDN.Allocate" },
    { "user.cfg",            "/*",            "Sys.Audit,User.Modify,Pool.Audit",
                             "Permissions.Modify,Realm.AllocateUser,Group.Allocate,Pool.Allocate,Sys.Modify" },
};
/* clang-format on */

static bool
require_below(ApiCall *call, const char *top, const char *privileges, GError **error)
{
    g_autoptr(UserCfg) users = users_read();
    g_autoptr(GPtrArray) paths = access_paths(users);

    g_ptr_array_insert(paths, 0, g_strdup(top));
    for (guint i = 0; i < paths->len; i++) {
        /* A child without permissions of its own stands for the objects that no longer exist. */
        g_autofree char *child = g_build_path("/", paths->pdata[i], "0", NULL);
        bool is_leaf = q_matches("/(vms|storage)/.+", paths->pdata[i]);

        if (g_str_has_prefix(paths->pdata[i], top)
            && !(api_may(call, paths->pdata[i], privileges)
                 && (is_leaf || api_may(call, child, privileges)))) {
            return api_denied(error, top, privileges);
        }
    }
    return true;
}

static bool
only_root(GError **error)
{
    return q_set_error(error, Q_ERROR_DENIED, "only root@pam can revert this change");
}

static bool
require(ApiCall *call, const char *key, bool writes, GError **error)
{
    for (const Rule *rule = rules; rule < rules + G_N_ELEMENTS(rules); rule++) {
        const char *privileges = writes ? rule->write : rule->read;

        if (privileges == NULL || fnmatch(rule->files, key, FNM_PATHNAME) != 0) {
            continue;
        }
        g_autofree char *node = history_node_of(key);
        g_autofree char *top = g_strndup(rule->path, strcspn(rule->path, "*{"));
        if (g_str_has_suffix(rule->path, "*")) {
            return require_below(call, top, privileges, error);
        }
        if (g_str_has_suffix(rule->path, "{vmid}")) {
            return history_vmid(key) == 0
                       ? only_root(error)
                       : api_require(call, privileges, error, "%s%u", top, history_vmid(key));
        }
        return api_require(call, privileges, error, "%s%s", top,
                           g_str_has_suffix(rule->path, "{node}") ? node : "");
    }
    return only_root(error);
}

bool
revisions_may_read(ApiCall *call, const char *key)
{
    /* A diff of these cannot leave out one VM. */
    bool lists_vms = q_is_word_of("ha/resources.cfg ha/rules.cfg jobs.cfg user.cfg", key);

    return api_is_root(call)
           || (require(call, key, false, NULL)
               && (!lists_vms || require_below(call, "/vms", "VM.Audit", NULL)));
}

/* Returns: (transfer full) */
static char *
lines_matching(GBytes *content, const char *pattern)
{
    g_autofree char *text = history_text(content);
    g_autoptr(GPtrArray) lines = history_lines(text);
    g_autoptr(GRegex) regex = g_regex_new(pattern, G_REGEX_CASELESS | G_REGEX_RAW, 0, NULL);
    GString *found = g_string_new(NULL);

    for (guint i = 0; i < lines->len; i++) {
        if (g_regex_match(regex, lines->pdata[i], 0, NULL)) {
            g_string_append(found, lines->pdata[i]);
        }
    }
    return g_string_free(found, FALSE);
}

/* The API reserves root's account, and backup jobs that run a script, name a host directory or
 * back up the configuration. */
static bool
is_reserved_to_root(const HistoryWrite *write)
{
    bool is_jobs = strcmp(write->key, "jobs.cfg") == 0;

    if (history_is_binary(write->result)) {
        return true;
    }
    if (!is_jobs && history_kind(write->key) != HISTORY_USERS) {
        return false;
    }
    const char *pattern = is_jobs ? "^\\W*(script|dumpdir|tmpdir|config.(dir|storage))"
                                  : "^\\W*(user|token)\\W+root@pam";
    g_autofree char *now = lines_matching(write->current, pattern);
    g_autofree char *then = lines_matching(write->result, pattern);
    return strcmp(now, then) != 0 || (is_jobs && *now != '\0');
}

bool
revisions_check_write(ApiCall *call, const HistoryWrite *write, GError **error)
{
    if (api_is_root(call)) {
        return true;
    }
    /* A job that returns allocates its replica. */
    if (strcmp(write->key, "replication.cfg") == 0
        && !require_below(call, "/storage", "Datastore.AllocateSpace", error)) {
        return false;
    }
    bool is_whole_vm = history_kind(write->key) == HISTORY_VM
                       && (write->current == NULL || g_bytes_get_size(write->current) == 0
                           || write->result == NULL);
    return is_whole_vm || is_reserved_to_root(write) ? only_root(error)
                                                     : require(call, write->key, true, error);
}
