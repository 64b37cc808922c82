#pragma once
#include "storage/restic/core/crypto.h"
#include "storage/restic/core/scrypt.h"

/* A key file holds a repository's master key, sealed with a user key that is derived from the
 * password. The file `config` is sealed with the master key. */

enum { RESTIC_SALT_MAX_BYTES = 128 };

typedef struct {
    ScryptCost cost;
    uint8_t salt[RESTIC_SALT_MAX_BYTES];
    size_t salt_bytes;
} ResticKdf;

/** restic_key_file_parse: Returns: (transfer full): the sealed master key. Errors: Q_ERROR_INVALID
 */
GBytes *restic_key_file_parse(GBytes *file, ResticKdf *kdf, GError **error);

ResticKey restic_key_derive(const ResticKdf *kdf, const char *password); /* about half a second */

/** restic_key_unseal: Errors: Q_ERROR_UNAUTHENTICATED for another password; Q_ERROR_INVALID */
bool restic_key_unseal(const ResticKey *user, GBytes *sealed, ResticKey *master, GError **error);

/** restic_key_file_new: (transfer full). @user: derived with @kdf */
GBytes *restic_key_file_new(const ResticKdf *kdf, const ResticKey *user, const ResticKey *master,
                            ResticNonce nonce, int64_t now_s);

typedef struct {
    ResticId id;
    char polynomial[17]; /* of restic's own chunker, which the writer does not use */
} ResticConfig;

/** restic_config_parse: Errors: Q_ERROR_INVALID; Q_ERROR_UNSUPPORTED for a format other than 2 */
bool restic_config_parse(const ResticKey *master, GBytes *file, ResticConfig *config,
                         GError **error);
GBytes *restic_config_new(const ResticKey *master, ResticNonce nonce, const ResticConfig *config);
