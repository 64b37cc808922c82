#pragma once
#include "base/json.h"
#include "witness/port.h"

/* One question to a witness, over TLS with certificates checked on both sides. Blocks: for threads
 * and commands. A question and its answer are one line of JSON each. */
#define WITNESS_FILE "witness.cfg" /* in the tree: which witness this cluster has */
/* Certificate and key by which it knows the members. Theirs alone: what becomes of the cluster's CA
 * and of the nodes' own certificates is nothing to the witness. */
#define WITNESS_MEMBER_FILE "priv/witness.pem"

typedef struct {
    const char *address;     /* HOST or HOST:PORT; an IPv6 address in brackets if with a port */
    const char *fingerprint; /* of its certificate, SHA-256; no other one is spoken to */
    const char *identity; /* (nullable): our certificate and key, as PEM; without one it only takes
                             an enrolment */
} WitnessPeer;

/**
 * witness_call:
 * @timeout_s: for the connection, and for each step after it
 *
 * Errors: Q_ERROR_UNREACHABLE; Q_ERROR_DENIED: another certificate than expected, or it refuses
 *   ours; what it answers: as "code" says
 *
 * Returns: (transfer full): its answer
 */
JsonObject *witness_call(const WitnessPeer *peer, JsonObject *question, int timeout_s,
                         GError **error);

/** The content of WITNESS_FILE. */
typedef struct {
    char *id; /* of the register: 16 hexadecimal digits */
    char *address, *fingerprint;
} WitnessConf;
bool witness_conf_parse(const char *text, WitnessConf *conf); /* false: not all of it is there */
char *witness_conf_text(const WitnessConf *conf);
void witness_conf_clear(WitnessConf *conf);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(WitnessConf, witness_conf_clear)

char *witness_hex(uint64_t number); /* (transfer full): 16 digits, as ids travel */
