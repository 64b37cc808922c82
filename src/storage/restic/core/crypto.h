#pragma once
#include "base/error.h"

/*
 * The IDs and the encryption of a restic repository. An ID is a SHA-256. A sealed message is a
 * nonce, the text in AES-256-CTR, and its Poly1305-AES.
 * Source: restic's documentation, "References", "Design".
 */

enum {
    RESTIC_ID_BYTES = 32,
    RESTIC_ID_DIGITS = 64,
    RESTIC_NONCE_BYTES = 16,
    RESTIC_SEAL_BYTES = 32, /* that sealing adds */
};

typedef struct {
    uint8_t bytes[RESTIC_ID_BYTES];
} ResticId;

typedef struct {
    char text[RESTIC_ID_DIGITS + 1];
} ResticIdText;

typedef struct {
    uint8_t encrypt[32];
    uint8_t mac[32]; /* k, then r */
} ResticKey;

/* Random, and used for one message only. */
typedef struct {
    uint8_t bytes[RESTIC_NONCE_BYTES];
} ResticNonce;

ResticId restic_id_of(const void *data, size_t length);
ResticId restic_id_of_bytes(GBytes *bytes);
ResticIdText restic_id_text(const ResticId *id);

/** restic_id_parse: reads the first RESTIC_ID_DIGITS characters of @text, or up to its NUL. */
bool restic_id_parse(const char *text, ResticId *id);

/* For hash tables whose keys are ResticId. */
guint restic_id_hash(gconstpointer id);
gboolean restic_id_equal(gconstpointer a, gconstpointer b);

/** restic_seal: @sealed: (out): @length + RESTIC_SEAL_BYTES. @plain may lie RESTIC_NONCE_BYTES
 *  into it. */
void restic_seal(const ResticKey *key, ResticNonce nonce, const void *plain, size_t length,
                 uint8_t *sealed);
GBytes *restic_seal_bytes(const ResticKey *key, ResticNonce nonce, const void *plain,
                          size_t length); /* (transfer full) */

/** restic_unseal: (transfer full). Errors: Q_ERROR_INVALID: damaged, or sealed with another key */
GBytes *restic_unseal(const ResticKey *key, GBytes *sealed, GError **error);
