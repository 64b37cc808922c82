#include "notify/store.h"
#include "access/core/user_cfg.h"
#include "cfs/client/datacenter.h"
#include "notify/core/reach.h"
#include "sys/clock.h"

enum { READ_TRIES = 20 };

char *
notify_store_read(CfsClient *cfs, const char *path, uint64_t *version, GError **error)
{
    g_autoptr(GError) cause = NULL;
    char *text = cfs_read(cfs, path, version, NULL, &cause);

    if (text == NULL && !g_error_matches(cause, Q_ERROR, Q_ERROR_NOT_FOUND)) {
        g_propagate_error(error, g_steal_pointer(&cause));
        return NULL;
    }
    if (text == NULL && version != NULL) {
        *version = CFS_ABSENT;
    }
    return text != NULL ? text : g_strdup("");
}

/* ------------------------------------------------------------------ configuration */

void
notify_config_file_free(NotifyConfigFile *file)
{
    if (file != NULL) {
        notify_config_free(file->config);
        g_free(file);
    }
}

NotifyConfigFile *
notify_config_file_read(CfsClient *cfs, GError **error)
{
    g_autoptr(NotifyConfigFile) file = g_new0(NotifyConfigFile, 1);

    /* A target must never be paired with the secrets of another version of it. */
    for (int tries = 0; tries < READ_TRIES; tries++) {
        uint64_t again = CFS_ABSENT;
        g_autofree char *text = notify_store_read(cfs, NOTIFY_CONFIG_FILE, &file->version, error);
        g_autofree char *secrets = text != NULL ? notify_store_read(cfs, NOTIFY_PRIVATE_FILE,
                                                                    &file->private_version, error)
                                                : NULL;
        g_autofree char *same =
            secrets != NULL ? notify_store_read(cfs, NOTIFY_CONFIG_FILE, &again, error) : NULL;

        if (same == NULL) {
            return NULL;
        }
        if (again == file->version) {
            file->config = notify_config_parse(text, secrets);
            return g_steal_pointer(&file);
        }
    }
    q_set_error(error, Q_ERROR_CONFLICT, "cannot read " NOTIFY_CONFIG_FILE ": it keeps changing");
    return NULL;
}

bool
notify_config_file_write(CfsClient *cfs, const NotifyConfigFile *file, GError **error)
{
    g_autofree char *text = notify_config_text(file->config);
    g_autofree char *secrets = notify_config_private_text(file->config);
    CfsTxn *txn = cfs_txn_new();

    cfs_txn_if_version(txn, NOTIFY_CONFIG_FILE, file->version);
    cfs_txn_if_version(txn, NOTIFY_PRIVATE_FILE, file->private_version);
    cfs_txn_write(txn, NOTIFY_CONFIG_FILE, text);
    if (*secrets != '\0' || file->private_version != CFS_ABSENT) {
        cfs_txn_write(txn, NOTIFY_PRIVATE_FILE, secrets);
    }
    return cfs_txn_commit(cfs, txn, NULL, error);
}

static GHashTable *
addresses_of(const char *user_cfg_text)
{
    g_autoptr(UserCfg) users = user_cfg_parse(user_cfg_text);
    GHashTable *addresses = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    GHashTableIter iter;
    gpointer id, user;

    g_hash_table_iter_init(&iter, users->users);
    while (g_hash_table_iter_next(&iter, &id, &user)) {
        const char *mail = ((const AccessUser *)user)->mail;

        g_hash_table_insert(addresses, g_strdup(id), g_strdup(mail != NULL ? mail : ""));
    }
    return addresses;
}

NotifyContext *
notify_context_read(CfsClient *cfs, GError **error)
{
    g_autoptr(NotifyConfigFile) file = notify_config_file_read(cfs, error);
    g_autofree char *users = file != NULL ? notify_store_read(cfs, "user.cfg", NULL, error) : NULL;
    g_autoptr(JsonObject) options = users != NULL ? datacenter_read(cfs, error) : NULL;

    if (options == NULL) {
        return NULL;
    }
    NotifyContext *context = g_new0(NotifyContext, 1);
    *context = (NotifyContext){ .config = g_steal_pointer(&file->config),
                                .addresses = addresses_of(users),
                                .email_from = g_strdup(q_json_string(options, "email_from", NULL)),
                                .http_proxy = g_strdup(q_json_string(options, "http_proxy", NULL)),
                                .zone = g_time_zone_new_local() };
    return context;
}

void
notify_context_free(NotifyContext *context)
{
    if (context != NULL) {
        notify_config_free(context->config);
        g_hash_table_unref(context->addresses);
        g_free(context->email_from);
        g_free(context->http_proxy);
        g_time_zone_unref(context->zone);
        g_free(context);
    }
}

/* ------------------------------------------------------------------ ledger */

NotifyLedger *
notify_ledger_read(CfsClient *cfs, uint64_t *version, GError **error)
{
    g_autofree char *text = notify_store_read(cfs, NOTIFY_LEDGER_FILE, version, error);

    return text != NULL ? notify_ledger_parse(text) : NULL;
}

typedef struct {
    const char *target;
    const char *digest;
    const char *failure;
} TestResult;

static char *
with_test(const char *text, gpointer data, GError **error)
{
    const TestResult *test = data;
    g_autoptr(NotifyLedger) ledger = notify_ledger_parse(text);

    notify_ledger_record_target(ledger, test->target, test->failure, q_clock_wall_ms());
    if (test->failure == NULL) {
        notify_success_bind(ledger->targets, test->target, test->digest);
    }
    return notify_ledger_text(ledger);
}

bool
notify_store_record_test(CfsClient *cfs, const NotifyContext *context, const char *target,
                         const char *failure, GError **error)
{
    g_autofree char *digest = notify_target_digest(context, target);

    return cfs_modify(cfs, NOTIFY_LEDGER_FILE, with_test, &(TestResult){ target, digest, failure },
                      error);
}

static char *
without_target(const char *text, gpointer target, GError **error)
{
    g_autoptr(NotifyLedger) ledger = notify_ledger_parse(text);

    if (!json_object_has_member(ledger->targets, target)) {
        return g_strdup(text);
    }
    json_object_remove_member(ledger->targets, target);
    return notify_ledger_text(ledger);
}

bool
notify_store_forget_target(CfsClient *cfs, const char *target, GError **error)
{
    return cfs_modify(cfs, NOTIFY_LEDGER_FILE, without_target, (gpointer)target, error);
}
