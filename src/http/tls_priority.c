#include "http/tls_priority.h"
#include <string.h>

typedef struct {
    const char *openssl, *gnutls;
} Word;

/* clang-format off */
static const Word exchanges[] = { /* how names of TLS 1.2 begin */
    { "ECDHE-ECDSA-", "ECDHE-ECDSA" },
    { "ECDHE-RSA-",   "ECDHE-RSA" },
    { "DHE-RSA-",     "DHE-RSA" },
};

/* What follows, cipher and digest together. */
static const Word suites[] = {
    { "AES256-GCM-SHA384",  "+AES-256-GCM:+AEAD" },
    { "AES128-GCM-SHA256",  "+AES-128-GCM:+AEAD" },
    { "CHACHA20-POLY1305",  "+CHACHA20-POLY1305:+AEAD" },
    { "AES256-CCM",         "+AES-256-CCM:+AEAD" },
    { "AES128-CCM",         "+AES-128-CCM:+AEAD" },
    { "AES256-SHA384",      "+AES-256-CBC:+SHA384" },
    { "AES128-SHA256",      "+AES-128-CBC:+SHA256" },
    { "AES256-SHA256",      "+AES-256-CBC:+SHA256" },
    { "AES256-SHA",         "+AES-256-CBC:+SHA1" },
    { "AES128-SHA",         "+AES-128-CBC:+SHA1" },
};

static const Word suites13[] = {
    { "TLS_AES_256_GCM_SHA384",       "+AES-256-GCM:+AEAD" },
    { "TLS_CHACHA20_POLY1305_SHA256", "+CHACHA20-POLY1305:+AEAD" },
    { "TLS_AES_128_GCM_SHA256",       "+AES-128-GCM:+AEAD" },
    { "TLS_AES_128_CCM_SHA256",       "+AES-128-CCM:+AEAD" },
};

/* Lists often end with what must not be used; GnuTLS offers none of these anyway. */
static const char *const never_offered[] = {
    "!aNULL", "!eNULL", "!NULL", "!EXPORT", "!LOW", "!MD5", "!RC4", "!DES", "!3DES", "!DSS", "!PSK", "!SRP", "!SSLv2",
    "!SSLv3", "!IDEA", "!SEED", "!kECDH", "!aECDH", "!KRB5", NULL
};
/* clang-format on */

static const char *
find(const Word *words, size_t count, const char *name)
{
    for (size_t i = 0; i < count; i++) {
        if (strcmp(words[i].openssl, name) == 0) {
            return words[i].gnutls;
        }
    }
    return NULL;
}

/* One suite of TLS 1.2: its key exchange and the rest. */
static bool
add_suite(GString *chosen, const char *name)
{
    const char *exchange = "RSA", *rest = name;

    for (size_t i = 0; i < G_N_ELEMENTS(exchanges); i++) {
        if (g_str_has_prefix(name, exchanges[i].openssl)) {
            exchange = exchanges[i].gnutls;
            rest = name + strlen(exchanges[i].openssl);
            break;
        }
    }
    const char *found = find(suites, G_N_ELEMENTS(suites), rest);
    if (found != NULL) {
        g_string_append_printf(chosen, ":+%s:%s", exchange, found);
    }
    return found != NULL;
}

static bool
add_suite13(GString *chosen, const char *name)
{
    const char *found = find(suites13, G_N_ELEMENTS(suites13), name);

    if (found != NULL) {
        g_string_append_printf(chosen, ":%s", found);
    }
    return found != NULL;
}

/* Returns: (transfer full): ":+…" for what @list names; NULL: nothing that could be used */
static char *
chosen_of(const char *key, const char *list, bool (*add)(GString *, const char *),
          GPtrArray *complaints)
{
    g_auto(GStrv) names = g_strsplit_set(list != NULL ? list : "", ": ,", -1);
    g_autoptr(GString) chosen = g_string_new(NULL);

    for (char **name = names; *name != NULL; name++) {
        if (**name != '\0' && !g_strv_contains(never_offered, *name) && !add(chosen, *name)) {
            g_ptr_array_add(complaints,
                            g_strdup_printf("%s is ignored: '%s' is not the name of a cipher suite",
                                            key, *name));
            return NULL;
        }
    }
    return chosen->len > 0 ? g_strdup(chosen->str) : NULL;
}

char *
tls_priority(const TlsWishes *wishes, GPtrArray *complaints)
{
    g_autofree char *old = chosen_of("CIPHERS", wishes->ciphers, add_suite, complaints);
    g_autofree char *new = chosen_of("CIPHERSUITES", wishes->ciphersuites, add_suite13, complaints);
    GString *text = g_string_new("NORMAL:-VERS-ALL");

    if (wishes->no_tls12 && wishes->no_tls13) {
        g_ptr_array_add(
            complaints,
            g_strdup(
                "DISABLE_TLS_1_2 and DISABLE_TLS_1_3 together leave no protocol: using TLS 1.3"));
    }
    if (!wishes->no_tls13 || wishes->no_tls12) {
        g_string_append(text, ":+VERS-TLS1.3");
    }
    if (!wishes->no_tls12) {
        g_string_append(text, ":+VERS-TLS1.2");
    }
    if (old != NULL || new != NULL) {
        g_string_append(text, ":-CIPHER-ALL:-MAC-ALL");
        /* Without a cipher of its own TLS 1.3 could not be spoken. */
        bool has_aead = new != NULL || strstr(old, "AEAD") != NULL;
        g_string_append(text, new != NULL ? new : "");
        if (old != NULL) {
            g_string_append_printf(text, ":-KX-ALL%s", old);
        }
        g_string_append(text, has_aead ? "" : ":+AES-256-GCM:+AEAD");
    }
    g_string_append(text, wishes->client_chooses ? "" : ":%SERVER_PRECEDENCE");
    return g_string_free(text, FALSE);
}
