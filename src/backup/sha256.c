#include "backup/sha256.h"
#include <gnutls/crypto.h>
#include <string.h>

#define LABEL "archive SHA-256: "

enum { DIGEST_BYTES = 32 };

/* GnuTLS uses the CPU's SHA instructions; GLib's implementation is slower than a disk. */
struct BackupSha256 {
    gnutls_hash_hd_t hash;
};

BackupSha256 *
backup_sha256_new(void)
{
    BackupSha256 *sha256 = g_new0(BackupSha256, 1);

    if (gnutls_hash_init(&sha256->hash, GNUTLS_DIG_SHA256) != 0) {
        g_error("GnuTLS cannot compute SHA-256");
    }
    return sha256;
}

void
backup_sha256_add(BackupSha256 *sha256, const void *bytes, size_t length)
{
    gnutls_hash(sha256->hash, bytes, length);
}

char *
backup_sha256_finish(BackupSha256 *sha256)
{
    uint8_t digest[DIGEST_BYTES];
    GString *text = g_string_new(NULL);

    gnutls_hash_deinit(sha256->hash, digest);
    g_free(sha256);
    for (size_t i = 0; i < sizeof digest; i++) {
        g_string_append_printf(text, "%02x", digest[i]);
    }
    return g_string_free(text, FALSE);
}

char *
backup_sha256_line(const char *digest, const char *path)
{
    g_autofree char *name = g_path_get_basename(path);

    return g_strdup_printf(LABEL "%s  %s", digest, name);
}

/* ".vma" or ".vma.zst", or NULL */
static const char *
suffix_of(const char *path)
{
    const char *suffix = g_strrstr(path, ".vma");

    return suffix != NULL && strchr(suffix, '/') == NULL ? suffix : NULL;
}

char *
backup_sha256_from_log(const char *log, const char *path)
{
    g_autoptr(GRegex) regex = g_regex_new("INFO: " LABEL "([0-9a-f]{64})  (\\S+)$",
                                          G_REGEX_MULTILINE | G_REGEX_RAW, 0, NULL);
    g_autoptr(GMatchInfo) match = NULL;

    if (!g_regex_match(regex, log, 0, &match)) {
        return NULL;
    }
    g_autofree char *name = g_match_info_fetch(match, 2);
    return g_strcmp0(suffix_of(name), suffix_of(path)) == 0 ? g_match_info_fetch(match, 1) : NULL;
}

char *
backup_log_path(const char *path)
{
    const char *suffix = suffix_of(path);

    return suffix != NULL ? g_strdup_printf("%.*s.log", (int)(suffix - path), path) : NULL;
}
