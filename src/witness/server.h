#pragma once
#include "base/error.h"

/*
 * quorate-witnessd: connections in front of a WitnessDesk, one question each. All are served by the
 * default main loop, and none is waited for: a peer that is slow or hostile keeps nobody out.
 */
typedef struct WitnessServer WitnessServer;

/** witness_server_new: listens on @port, all addresses. @folder: of the store */
WitnessServer *witness_server_new(const char *folder, uint16_t port, GError **error);
void witness_server_free(WitnessServer *server);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(WitnessServer, witness_server_free)

/** witness_main: the whole program: without a word it serves, "setup" prints a token. */
int witness_main(int argc, char **argv);
