#pragma once
#include "witness/core/register.h"

/*
 * What a witness keeps on its disk, below one folder: "key.pem" and "cert.pem" (its own), "ca.pem"
 * (of the cluster that it serves), "register", and "enrol": hash of the one-time secret and its
 * end.
 */
#define WITNESS_STATE_DIR "/var/lib/quorate-witness"
#define WITNESS_USER "quorate-witness"
#define WITNESS_TOKEN_TTL_S 3600

typedef struct WitnessStore WitnessStore;

/** witness_store_open: Errors: not set up; damaged: which file, and what to do */
WitnessStore *witness_store_open(const char *folder, GError **error);
void witness_store_free(WitnessStore *store);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(WitnessStore, witness_store_free)

char *witness_store_cert(const WitnessStore *store); /* path (transfer full) */
char *witness_store_key(const WitnessStore *store);
char *witness_store_ca(const WitnessStore *store); /* may not exist yet */

/** witness_store_register: (nullable): borrowed; none before an enrolment */
const WitnessRegister *witness_store_register(const WitnessStore *store);

/** witness_store_try: on disk before it says GRANTED. Errors: Q_ERROR_IO; then it may or may not be
 *  set, and nobody must count on it. */
bool witness_store_try(WitnessStore *store, const WitnessWish *wish, WitnessVerdict *verdict,
                       GError **error) Q_MUST_CHECK;
bool witness_store_retire(WitnessStore *store, GError **error) Q_MUST_CHECK;

/** witness_store_trust: adds @ca to the CAs of the members, or with @only replaces them by it.
 *  Errors: Q_ERROR_INVALID: it is not a certificate */
bool witness_store_trust(WitnessStore *store, const char *ca, bool only,
                         GError **error) Q_MUST_CHECK;

/** A cluster that takes this witness: spends the secret. Q_ERROR_DENIED: it is wrong, or over. */
bool witness_store_enrol(WitnessStore *store, const char *secret, uint64_t id, uint64_t cluster,
                         const char *ca, const char *cert, const char *key, int64_t now_s,
                         GError **error) Q_MUST_CHECK;

/**
 * witness_store_setup:
 * @force: also if it serves a cluster, which it then serves no longer
 * @secret: (out) (transfer full)
 * @fingerprint: (out) (transfer full)
 *
 * As root: makes folder, key and certificate if there are none, and a new one-time secret.
 */
bool witness_store_setup(const char *folder, bool force, int64_t now_s, char **secret,
                         char **fingerprint, GError **error);
