#include <shadow.h>
#include <string.h>
#include "access/core/user_cfg.h"
#include "base/sorted.h"
#include "ops/setup/setup_priv.h"

enum { TRIES = 3 };

/* Debian's installer locks root if its password is left empty, and so do cloud images. Hosting
 * providers set one that has expired, which the console refuses. */
static bool
lacks_host_password(const char *name)
{
    const struct spwd *entry = getspnam(name);

    /* An account without an entry may come from a directory service. */
    if (entry == NULL) {
        return false;
    }
    int64_t today = g_get_real_time() / G_TIME_SPAN_DAY;
    bool has_expired =
        entry->sp_lstchg == 0 || (entry->sp_expire > 0 && today >= entry->sp_expire)
        || (entry->sp_lstchg > 0 && entry->sp_max >= 0 && today > entry->sp_lstchg + entry->sp_max);
    return has_expired || *entry->sp_pwdp == '\0' || strchr("!*", *entry->sp_pwdp) != NULL;
}

static bool
can_log_in(CfsClient *cfs, const UserCfg *cfg, const char *user)
{
    const char *realm = strrchr(user, '@');
    g_autofree char *name = g_strndup(user, realm != NULL ? realm - user : 0);

    if (!access_check_user(cfg, user, g_get_real_time() / G_USEC_PER_SEC, NULL)) {
        return false;
    }
    if (g_strcmp0(realm, "@pve") != 0) {
        return g_strcmp0(realm, "@pam") != 0 || !lacks_host_password(name);
    }
    g_autofree char *text = cfs_read(cfs, "priv/shadow.cfg", NULL, NULL, NULL);
    g_autofree char *lines = g_strconcat("\n", text, NULL);
    g_autofree char *start = g_strconcat("\n", name, ":", NULL);
    return strstr(lines, start) != NULL;
}

const char *
setup_find_admin(Setup *setup)
{
    CfsClient *cfs = lacks_host_password("root") ? ops_cfs(setup->ops, NULL) : NULL;

    if (cfs == NULL) {
        return lacks_host_password("root") ? NULL : ACCESS_ROOT;
    }
    g_autofree char *text = cfs_read(cfs, "user.cfg", NULL, NULL, NULL);
    g_autoptr(UserCfg) cfg = user_cfg_parse(text != NULL ? text : "");
    g_autoptr(GPtrArray) users = q_sorted_keys(cfg->users);
    for (guint i = 0; i < users->len; i++) {
        g_autoptr(GHashTable) privileges = access_privileges_on(cfg, users->pdata[i], "/");

        if (g_hash_table_contains(privileges, "Permissions.Modify")
            && can_log_in(cfs, cfg, users->pdata[i])) {
            return setup_keep(setup, g_strdup(users->pdata[i]));
        }
    }
    return NULL;
}

/* Returns: (transfer none) (nullable): a user of the realm pve; NULL if the input has ended */
static const char *
ask_user(Setup *setup, GError **error)
{
    const char *name;

    while ((name = setup_ask(setup, "Name of the administrator", "admin", error)) != NULL) {
        const char *user = g_str_has_suffix(name, "@pve")
                               ? name
                               : setup_keep(setup, g_strconcat(name, "@pve", NULL));

        if (access_user_is_valid(user) && strchr(user, '@') == strrchr(user, '@')) {
            return user;
        }
        printf("Answer with one word, without a realm.\n");
    }
    return NULL;
}

/* Returns: (transfer none) (nullable): the new user. @is_over: (out): the input has ended */
static const char *
create_user(Setup *setup, bool *is_over, GError **error)
{
    const Ops *ops = setup->ops;
    const char *user = ask_user(setup, error);
    g_autofree char *password =
        user != NULL ? ops->host->ask_secret(ops->data, "Password, 8 to 64 characters", error)
                     : NULL;
    g_autofree char *repeated =
        password != NULL ? ops->host->ask_secret(ops->data, "Retype the password", error) : NULL;

    *is_over = repeated == NULL;
    if (*is_over) {
        return NULL;
    }
    if (strcmp(password, repeated) != 0) {
        q_set_error(error, Q_ERROR_INVALID, "the passwords do not match");
        return NULL;
    }
    return setup_request(setup, "POST", "/access/users",
                         SETUP_ARGV("userid", user, "password", password), error)
               ? user
               : NULL;
}

void
setup_create_admin(Setup *setup)
{
    bool is_over = false;

    for (int try = 0; try < TRIES && !is_over; try++) {
        g_autoptr(GError) error = NULL;
        const char *user = create_user(setup, &is_over, &error);

        if (user != NULL
            && setup_request(setup, "PUT", "/access/acl",
                             SETUP_ARGV("path", "/", "users", user, "roles", "Administrator"),
                             &error)) {
            return;
        }
        is_over |= user != NULL;
        ops_warn(setup->ops, "cannot create the administrator: %s",
                 is_over && user == NULL ? "the input has ended" : setup_keep_error(setup, error));
    }
}
