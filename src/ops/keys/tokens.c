#include "ops/keys/tokens.h"
#include <string.h>
#include <unistd.h>
#include "cfs/client/queries.h"
#include "cluster/corosync_key.h"
#include "cluster/join_token.h"
#include "ops/keys/node.h"
#include "sys/clock.h"
#include "sys/paths.h"

#define LOCAL_TOKENS_FILE Q_RUN_DIR "/key-tokens.json"
#define SPENT_TOKENS_FILE Q_RUN_DIR "/spent-tokens" /* a secret on each line */

typedef struct {
    const char *secret;
    int64_t ttl_s;
} NewToken;

static char *
add_token(const char *text, gpointer data, GError **error)
{
    const NewToken *token = data;
    int64_t now_s = q_clock_wall_s();

    return join_tokens_add(text, token->secret, now_s + token->ttl_s, now_s);
}

static char *
spend_token(const char *text, gpointer secret, GError **error)
{
    return join_tokens_spend(text, secret, q_clock_wall_s(), error);
}

static bool
modify_local(const char *path, CfsChangeFunc change, gpointer data, GError **error)
{
    g_autoptr(QFileLock) lock = corosync_key_lock(error);
    g_autofree char *old = q_file_read_or_empty(path);
    g_autofree char *text = lock != nullptr ? change(old, data, error) : nullptr;

    return text != nullptr && q_file_write_atomic(path, text, strlen(text), 0600, error);
}

bool
rotation_token_add(Ops *ops, const char *secret, int64_t ttl_s, GError **error)
{
    NewToken token = { secret, ttl_s };
    g_autoptr(GError) why = nullptr;

    if (ops_check_quorum(ops, &why)) {
        return cfs_modify(ops->cfs, JOIN_TOKENS_FILE, add_token, &token, error);
    }
    g_autoptr(RotationState) state =
        ops->cfs != nullptr ? rotation_state_read(ops->cfs, nullptr, nullptr) : nullptr;
    if (state == nullptr || *state->missed == '\0') {
        return q_propagate_error(error, &why);
    }
    return modify_local(LOCAL_TOKENS_FILE, add_token, &token, error);
}

static char *
add_spent(const char *text, gpointer secret, GError **error)
{
    if (strstr(text, secret) != nullptr) {
        return spend_token("", secret, error); /* the same refusal as for any other */
    }
    return g_strconcat(text, secret, "\n", nullptr);
}

bool
rotation_token_spend(CfsClient *cfs, const char *secret, GError **error)
{
    gpointer data = (gpointer)secret;

    if (modify_local(LOCAL_TOKENS_FILE, spend_token, data, nullptr)) {
        return true;
    }
    if (cfs_quorate(cfs, nullptr)) {
        return rotation_tokens_commit(cfs, error)
               && cfs_modify(cfs, JOIN_TOKENS_FILE, spend_token, data, error);
    }
    g_autofree char *tokens = cfs_read_or_empty(cfs, JOIN_TOKENS_FILE, nullptr, error);
    g_autofree char *rest = tokens != nullptr ? spend_token(tokens, data, error) : nullptr;
    return rest != nullptr && modify_local(SPENT_TOKENS_FILE, add_spent, data, error);
}

static char *
spend_all(const char *text, gpointer secrets, GError **error)
{
    char *tokens = g_strdup(text);

    for (char **secret = secrets; *secret != nullptr; secret++) {
        char *rest = spend_token(tokens, *secret, nullptr);

        if (rest != nullptr) {
            g_free(tokens);
            tokens = rest;
        }
    }
    return tokens;
}

bool
rotation_tokens_commit(CfsClient *cfs, GError **error)
{
    g_autofree char *text = q_file_read_or_empty(SPENT_TOKENS_FILE);
    g_auto(GStrv) secrets = g_strsplit(g_strchomp(text), "\n", -1);

    if (*text == '\0') {
        return true;
    }
    if (!cfs_modify(cfs, JOIN_TOKENS_FILE, spend_all, secrets, error)) {
        return false;
    }
    unlink(SPENT_TOKENS_FILE);
    return true;
}
