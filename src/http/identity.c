#include "http/identity.h"
#include <string.h>
#include "access/core/user_cfg.h"
#include "access/keys.h"
#include "access/node_ticket.h"
#include "http/credentials.h"
#include "sys/clock.h"

enum {
    VALID_MS = 2000,
    VALID_MAX = 10000,
    TOKEN_TRIES = 30, /* while cfsd is busy or restarting */
    TOKEN_RETRY_MS = 100,
};

struct HttpVerifier {
    GMutex lock;
    GHashTable *valid;  /* digest of the credentials -> user */
    int64_t expires_ms; /* of all entries */
};

HttpVerifier *
http_verifier_new(void)
{
    HttpVerifier *verifier = g_new0(HttpVerifier, 1);

    g_mutex_init(&verifier->lock);
    verifier->valid = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    return verifier;
}

static char *
cached_user(HttpVerifier *verifier, const char *digest)
{
    int64_t now_ms = q_clock_mono_ms();

    g_mutex_lock(&verifier->lock);
    if (now_ms >= verifier->expires_ms || g_hash_table_size(verifier->valid) >= VALID_MAX) {
        g_hash_table_remove_all(verifier->valid);
        verifier->expires_ms = now_ms + VALID_MS;
    }
    char *user = g_strdup(g_hash_table_lookup(verifier->valid, digest));
    g_mutex_unlock(&verifier->lock);
    return user;
}

static void
cache_user(HttpVerifier *verifier, const char *digest, const char *user)
{
    g_mutex_lock(&verifier->lock);
    g_hash_table_insert(verifier->valid, g_strdup(digest), g_strdup(user));
    g_mutex_unlock(&verifier->lock);
}

static char *
user_of_ticket(const char *ticket, GError **error)
{
    g_autofree char *user = NULL;

    if (!keys_ticket_check(ticket, "PVE", NULL, &user, error)) {
        return NULL;
    }
    if (g_str_has_prefix(user, "!tfa!")) { /* the second factor is still missing */
        q_set_error(error, Q_ERROR_UNAUTHENTICATED, "permission denied - invalid PVE ticket");
        return NULL;
    }
    return g_steal_pointer(&user);
}

static bool
check_token(const HttpCredentials *token, GError **error)
{
    g_autoptr(CfsClient) cfs = cfs_client_connect("quorate-apid", error);

    if (cfs == NULL) {
        return false;
    }
    JsonObject *arguments = json_object_new();
    json_object_set_string_member(arguments, "token", token->text);
    json_object_set_string_member(arguments, "secret", token->secret);
    g_autoptr(JsonObject) ok =
        cfs_client_call(cfs, "token.check", arguments, CFS_TIMEOUT_MS, error);
    return ok != NULL;
}

static char *
user_of_token(const HttpCredentials *token, GError **error)
{
    int64_t deadline_ms = q_clock_mono_ms() + ((int64_t)TOKEN_TRIES * TOKEN_RETRY_MS);

    for (;;) {
        g_autoptr(GError) cause = NULL;

        if (check_token(token, &cause)) {
            return g_strdup(token->text);
        }
        if (cause->code == Q_ERROR_NOT_FOUND) {
            q_set_error(error, Q_ERROR_UNAUTHENTICATED,
                        "authentication failed: no such token, or wrong secret");
            return NULL;
        }
        if (q_clock_mono_ms() >= deadline_ms) {
            q_wrap_error(error, cause, Q_ERROR_INTERNAL, "the token cannot be checked: %s",
                         cause->message);
            return NULL;
        }
        g_usleep((gulong)TOKEN_RETRY_MS * 1000);
    }
}

static char *
verified_user(HttpVerifier *verifier, const HttpCredentials *shown, GError **error)
{
    g_autofree char *text =
        g_strdup_printf("%d %zu %s %s", shown->kind, strlen(shown->text), shown->text,
                        shown->secret != NULL ? shown->secret : "");
    g_autofree char *digest = g_compute_checksum_for_string(G_CHECKSUM_SHA256, text, -1);
    char *user = cached_user(verifier, digest);

    if (user == NULL) {
        user = shown->kind == HTTP_TOKEN ? user_of_token(shown, error)
                                         : user_of_ticket(shown->text, error);
        if (user != NULL) {
            cache_user(verifier, digest, user);
        }
    }
    return user;
}

bool
http_verify(HttpVerifier *verifier, const HttpProof *proof, char **user, char **node,
            GError **error)
{
    HttpCredentials shown = http_credentials_read(proof->cookie, proof->authorization);
    bool anonymous = shown.kind == HTTP_NOBODY;

    *user = *node = NULL;
    if (shown.kind == HTTP_MEMBER) {
        *node = node_ticket_check(shown.text, proof->request, error);
        if (*node != NULL) {
            *user = g_strdup(proof->on_behalf != NULL ? proof->on_behalf : ACCESS_ROOT);
        }
    } else if (!anonymous) {
        *user = verified_user(verifier, &shown, error);
    }
    http_credentials_clear(&shown);
    return anonymous || *user != NULL;
}
