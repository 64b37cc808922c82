#pragma once
#include "guest/qemu/confined_qmp.h"

/* The fdsets that a QEMU has. Each one's label names its block node and its path (passing.h). */

void qmp_fdsets_remove(Qmp *qmp, QmpLimit limit, int64_t id);

/** qmp_fdsets_remove_unused: removes those whose node is closed, and base nodes without a user. */
void qmp_fdsets_remove_unused(Qmp *qmp, QmpLimit limit);

/* These replace the name of each fdset by its path. */
[[nodiscard]] bool qmp_fdsets_restore_response(Qmp *qmp, QmpLimit limit, JsonNode *response,
                                               GError **error);
void qmp_fdsets_restore_message(Qmp *qmp, QmpLimit limit, GError *failure);
