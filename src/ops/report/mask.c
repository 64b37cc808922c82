#include "ops/report/mask.h"
#include <string.h>
#include "base/property_string.h"
#include "base/sorted.h"
#include "history/core/secrets.h"

/* A shorter secret is masked only by its form: it is too likely to be an ordinary word as well. */
enum { LEARNED_MIN_LENGTH = 6 };

/* In all patterns, the match is what gets masked. */
#define SECRET_WORD                                                                                \
    "(?:pass(?:w(?:or)?d|phrase)?|secret|token|ticket|key|psk|credentials?|community)"
#define SECRET_NAME SECRET_WORD "(?:[_-](?:id|value|data))?"
#define FREE_TEXT "(?:description|comments?|notes|notes-template)"
#define VALUE "(?:\"(?:\\\\.|[^\"\\n])*+\"?|'[^'\\n]*+'?|\\S++)"

/* clang-format off */
static const char anywhere[] =
    "-----BEGIN [A-Z ]*PRIVATE KEY-----(?s:.*?)(?:-----END [A-Z ]*-----|\\z)"
    "|://\\K[^\\s/]\\S*(?=@)"                         /* the login in a URL */
    "|https?://[^\\s?]*+\\?\\K[^\\s'\"]++"            /* its query */
    "|(?-i:\\bPVE[A-Z]*:)\\S+?::\\K\\S++"             /* the signature of a ticket */
    "|(?:authorization|cookie): *\\K.+"
    "|@[\\w.-]+![\\w.-]+=\\K\\S++"                    /* an API token */
    "|#[0-9a-f:]{64,}#\\K\\w++"                       /* a token for joining */
    "|\\$(?:[156y]|2[aby])\\$[\\w./$=]{16,}+"         /* a password hash */
    "|" SECRET_NAME "(?:=|\" ?: ?)\\K" VALUE
    "|(?:passw(?:or)?d|secret): +\\K" VALUE
    "|(?<!\\S)--?[\\w-]{0,40}" SECRET_NAME " +\\K" VALUE
    /* Parameters in the log of API calls. */
    "| (?:" FREE_TEXT "|args|command|options|url|body|header|keys|smbios1)=\\K(?:\\[.*|" VALUE ")";

/* People keep passwords in notes, and QEMU's arguments can hold anything. */
static const char in_config[] =
    "#\\K.+"
    "|^[ \\t]*" FREE_TEXT "[ \\t:]+\\K.+"
    "|[ \\t,]" FREE_TEXT "=\\K.+"
    "|^user:(?:[^:\\n]*:){6}\\K[^:\\n]+"
    "|^token:(?:[^:\\n]*:){3}\\K[^:\\n]+"
    "|^group:(?:[^:\\n]*:){2}\\K[^:\\n]+"
    "|^pool:[^:\\n]*:\\K[^:\\n]+"
    "|^[ \\t]*(?:args|key)[ \\t]*:[ \\t]*\\K.+"
    "|" SECRET_WORD "[ \\t]+=[ \\t]*\\K.+" /* as in ceph.conf */
    "|^smbios1:.*?\\bserial=\\K[^,\\n]+";

static const char in_host_file[] =
    "#\\K.+"
    "|" SECRET_WORD "\\w*+[ \\t:=]+\\K.+"
    "|[ \\t]-[pu][ \\t]+\\K.+"
    /* The arguments of an interface's hook, unless it is one command that configures the network. */
    "|^[ \\t]*(?:pre-|post-)?(?:up|down)[ \\t]++"
    "(?!(?:\\S*/)?(?:ip|bridge|ethtool|sysctl|tc|nft|ip6?tables)[ \\t][^;&|(`\\n]*$)\\S++[ \\t]+\\K.+";
/* clang-format on */

struct ReportMask {
    GRegex *anywhere, *in_config, *in_host_file;
    char **secrets;
};

/* ------------------------------------------------------------------ files */

/* Returns: HISTORY_IGNORED unless the file's format is known, and so where its secrets are */
static HistoryKind
shown_kind(const char *path)
{
    g_autofree char *key = history_key(path);
    HistoryKind kind = history_kind(key);

    if (q_matches("(?:firewall|sdn/firewall|nodes/[^/]+)/[\\w-]+\\.fw|ha/manager_status"
                  "|nodes/[^/]+/lrm_status|ceph\\.conf|vzdump\\.cron",
                  path)) {
        return HISTORY_LINES;
    }
    if (kind == HISTORY_LINES || kind >= HISTORY_APPLIED) {
        return HISTORY_IGNORED;
    }
    return kind == HISTORY_SECTIONS && strstr(path, "fence") != NULL ? HISTORY_FENCE : kind;
}

static void
learn(GHashTable *secrets, const char *value)
{
    g_autofree char *stripped = g_strstrip(g_strdup(value));
    g_autofree char *unquoted = g_shell_unquote(stripped, NULL);
    const char *colon = strchr(stripped, ':'); /* of USER:PASSWORD */
    const char *const forms[] = { stripped, unquoted, colon != NULL ? colon + 1 : NULL };

    for (size_t i = 0; i < G_N_ELEMENTS(forms); i++) {
        if (forms[i] != NULL && strlen(forms[i]) >= LEARNED_MIN_LENGTH) {
            g_hash_table_add(secrets, g_strdup(forms[i]));
        }
    }
}

static void
learn_matches(GHashTable *secrets, const char *pattern, const char *text, bool is_base64)
{
    g_autoptr(GRegex) regex = g_regex_new(pattern, G_REGEX_MULTILINE | G_REGEX_RAW, 0, NULL);
    g_autoptr(GMatchInfo) match = NULL;

    for (g_regex_match(regex, text, 0, &match); g_match_info_matches(match);
         g_match_info_next(match, NULL)) {
        g_autofree char *value = g_match_info_fetch(match, 0);
        gsize length = 0;

        learn(secrets, value);
        if (is_base64) {
            g_base64_decode_inplace(value, &length);
            value[length] = '\0';
            learn(secrets, value);
        }
    }
}

/* QEMU repeats an option that it refuses, in the log of the task. */
static void
learn_qemu_args(GHashTable *secrets, const char *config)
{
    g_auto(GStrv) lines = g_strsplit(config, "\n", -1);

    for (char **line = lines; *line != NULL; line++) {
        g_auto(GStrv) words = NULL;

        if (!g_str_has_prefix(*line, "args:")
            || !g_shell_parse_argv(*line + strlen("args:"), NULL, &words, NULL)) {
            continue;
        }
        for (char **word = words; *word != NULL; word++) {
            if (strpbrk(*word, "={") != NULL && strlen(*word) >= LEARNED_MIN_LENGTH) {
                g_hash_table_add(secrets, g_strdup(*word));
            }
        }
    }
}

static void
learn_file(GHashTable *secrets, const char *path, const char *text)
{
    bool is_private = g_str_has_prefix(path, "priv/");
    HistoryKind kind = is_private ? HISTORY_LINES : shown_kind(path);
    g_autoptr(GPtrArray) values = g_ptr_array_new_with_free_func(g_free);

    if (is_private
        && !q_matches("priv/(?:[^/]+\\.cfg|(?:storage|realm|ceph|metricserver)/.*)", path)) {
        return; /* keys, which have a form of their own, and records of Quorate */
    }
    if (kind == HISTORY_IGNORED || kind == HISTORY_MEMBERSHIP) {
        return;
    }
    g_free(history_mask_text(kind, text, values));
    for (guint i = 0; i < values->len; i++) {
        learn(secrets, values->pdata[i]);
    }
    if (strstr(path, "/qemu-server/") != NULL) {
        learn_qemu_args(secrets, text);
    } else if (q_matches("priv/[^/]+/.*\\.(?:pw|secret|enc)", path)) {
        learn_matches(secrets, "^(?:password=)?\\K.+", text, false);
    } else if (strcmp(path, "priv/token.cfg") == 0) {
        learn_matches(secrets, " \\K\\S+$", text, false);
    } else if (strcmp(path, "priv/notifications.cfg") == 0) {
        learn_matches(secrets, "value=\\K[A-Za-z0-9+/=]{4,}", text, true);
    }
}

static GRegex *
compile(const char *pattern)
{
    GRegex *regex = g_regex_new(
        pattern, G_REGEX_CASELESS | G_REGEX_MULTILINE | G_REGEX_RAW | G_REGEX_OPTIMIZE, 0, NULL);

    g_assert(regex != NULL);
    return regex;
}

ReportMask *
report_mask_new(GHashTable *tree)
{
    ReportMask *mask = g_new0(ReportMask, 1);
    g_autoptr(GHashTable) secrets = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    g_autoptr(GPtrArray) paths = tree != NULL ? q_sorted_keys(tree) : g_ptr_array_new();

    for (guint i = 0; i < paths->len; i++) {
        g_autofree char *text = history_text(g_hash_table_lookup(tree, paths->pdata[i]));

        learn_file(secrets, paths->pdata[i], text);
    }
    mask->secrets = (char **)g_hash_table_get_keys_as_array(secrets, NULL);
    g_hash_table_steal_all(secrets);
    mask->anywhere = compile(anywhere);
    mask->in_config = compile(in_config);
    mask->in_host_file = compile(in_host_file);
    return mask;
}

void
report_mask_free(ReportMask *mask)
{
    if (mask != NULL) {
        g_regex_unref(mask->anywhere);
        g_regex_unref(mask->in_config);
        g_regex_unref(mask->in_host_file);
        g_strfreev(mask->secrets);
        g_free(mask);
    }
}

/* ------------------------------------------------------------------ masking */

/* @hidden: a flag for each byte of @text. If matching fails, the whole text is hidden. */
static void
hide_matches(const GRegex *regex, const char *text, size_t length, char *hidden)
{
    g_autoptr(GMatchInfo) match = NULL;
    g_autoptr(GError) error = NULL;
    int start = 0, end = 0;

    for (g_regex_match_full(regex, text, (gssize)length, 0, 0, &match, &error);
         error == NULL && g_match_info_matches(match); g_match_info_next(match, &error)) {
        g_match_info_fetch_pos(match, 0, &start, &end);
        memset(hidden + start, true, end - start);
    }
    if (error != NULL) {
        memset(hidden, true, length);
    }
}

/* All rules see the original text: one rule's mask must not cover the name that another looks for.
 * @more: (nullable) */
static char *
apply(const ReportMask *mask, const GRegex *more, const char *text)
{
    size_t length = strlen(text);
    g_autofree char *hidden = g_malloc0(length + 1);
    g_autoptr(GString) out = g_string_sized_new(length);

    for (char **each = mask->secrets; *each != NULL; each++) {
        const char *secret = *each;

        for (const char *at = strstr(text, secret); at != NULL; at = strstr(at + 1, secret)) {
            memset(hidden + (at - text), true, strlen(secret));
        }
    }
    hide_matches(mask->anywhere, text, length, hidden);
    if (more != NULL) {
        hide_matches(more, text, length, hidden);
    }
    for (size_t i = 0; i < length; i++) {
        if (!hidden[i]) {
            g_string_append_c(out, text[i]);
        } else if (!hidden[i + 1]) {
            g_string_append(out, REPORT_MASK);
        }
    }
    return g_utf8_make_valid(out->str, -1);
}

char *
report_mask_log(const ReportMask *mask, const char *text)
{
    return apply(mask, NULL, text);
}

char *
report_mask_host_file(const ReportMask *mask, const char *text)
{
    return apply(mask, mask->in_host_file, text);
}

char *
report_mask_config(const ReportMask *mask, const char *path, GBytes *content)
{
    HistoryKind kind = shown_kind(path);

    if (kind == HISTORY_IGNORED || history_is_binary(content)) {
        return NULL;
    }
    g_autofree char *text = history_text(content);
    /* Corosync's "token" is a time. */
    g_autofree char *plain =
        strcmp(path, "corosync.conf") == 0 ? g_strdup(text) : history_mask_text(kind, text, NULL);

    return apply(mask, mask->in_config, plain);
}
