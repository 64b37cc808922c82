#pragma once
#include "witness/tls.h"

/*
 * Where the witness answers: a question and its answer are one line of JSON each. Members of the
 * cluster show certificates of its CA; for an enrolment, and for it alone, the one-time secret
 * stands in for one.
 */
typedef struct WitnessDesk WitnessDesk;

/** witness_desk_open: @folder: of the store. Errors: of witness_store_open(), witness_tls_new() */
WitnessDesk *witness_desk_open(const char *folder, GError **error);
void witness_desk_free(WitnessDesk *desk); /* NULL is fine */

/** witness_desk_accept: as witness_tls_accept(), with the certificate that the store has now */
gnutls_session_t witness_desk_accept(WitnessDesk *desk, int fd);

/** witness_desk_answer: (transfer full): the line that answers @line, which came by @session; also
 *  to nonsense. What it says is on the disk. */
char *witness_desk_answer(WitnessDesk *desk, gnutls_session_t session, const char *line,
                          size_t length);
