#pragma once
#include "base/error.h"

/*
 * What lets a new node in without root's password, as values: the one-time token, and the entry of
 * a node that is about to join. Both files hold hashes only, and are changed in the same update as
 * corosync.conf.
 *
 * priv/join-tokens.json    {"tokens":[{"hash":"SHA256","expires":UNIX}]}
 * priv/join-pending.json   {"nodes":{"n2":{"hash":"SHA256","votes":1,"added":UNIX}}}
 */
#define JOIN_TOKENS_FILE "priv/join-tokens.json"
#define JOIN_PENDING_FILE "priv/join-pending.json"
#define JOIN_TOKEN_TTL_S 900
#define JOIN_PENDING_S 600 /* an entry that never completes dies after this */
#define JOIN_SECRET_BYTES 32

/** join_secret_new: (transfer full): hexadecimal, from the kernel's generator */
char *join_secret_new(void);

typedef struct {
    char *host, *fingerprint, *secret;
} JoinToken;

/** join_token_parse: "HOST#FINGERPRINT#SECRET". Errors: Q_ERROR_INVALID. */
bool join_token_parse(const char *text, JoinToken *token, GError **error);
char *join_token_text(const char *host, const char *fingerprint, const char *secret);
void join_token_clear(JoinToken *token);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(JoinToken, join_token_clear)

/* Both take the file's text (NULL: no file) and return the new one (transfer full). Tokens past
 * their end are dropped on the way. */
char *join_tokens_add(const char *text, const char *secret, int64_t expires_s, int64_t now_s);
/** join_tokens_spend: Errors: Q_ERROR_DENIED: no such token, or it is over. */
char *join_tokens_spend(const char *text, const char *secret, int64_t now_s, GError **error);

typedef struct {
    int64_t votes;   /* that the node gets once it is durable */
    int64_t added_s; /* unix time, for people: the end is measured by who watches the entry */
} JoinPending;

char *join_pending_add(const char *text, const char *node, const char *secret, int64_t votes,
                       int64_t now_s);

/* Optional text fields of an entry, which determine what its removal does. */
#define JOIN_PENDING_REPLACES                                                                      \
    "replaces"                         /* corosync.conf with the member that is being replaced     \
                                        */
#define JOIN_PENDING_CREATED "created" /* "1": the join has created the node's directory */
#define JOIN_PENDING_LEAVES "leaves"   /* "1": the node is leaving the cluster */
/** join_pending_set_field: replaces *@text. A NULL @value sets nothing. */
void join_pending_set_field(char **text, const char *node, const char *field, const char *value);
/** join_pending_field: (transfer full) (nullable) */
char *join_pending_field(const char *text, const char *node, const char *field);

char *join_pending_remove(const char *text, const char *node);
bool join_pending_get(const char *text, const char *node, JoinPending *pending); /* false: none */
bool join_pending_knows(const char *text, const char *node, const char *secret);
char **join_pending_nodes(const char *text); /* (transfer full): sorted */
/** join_pending_rival: (transfer full) (nullable): a node other than @node, added less than
 * @fresh_s before or, by another clock, after @now_s. */
char *join_pending_rival(const char *text, const char *node, int64_t now_s, int64_t fresh_s);
