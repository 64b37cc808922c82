#pragma once
#include "cfs/client/client_priv.h"

/*
 * The control socket from both ends: a real daemon of one node in the main loop (without mount and
 * Corosync), and the client in a thread of its own, as another process would be.
 */

/** socket_test: adds the test /cfs/NAME, whose @body runs in the client's thread. */
void socket_test(const char *name, void (*body)(const char *socket));
CfsClient *socket_connect(const char *socket);
/** socket_restart_daemon: soon the daemon ends, and begins again under its clients. */
void socket_restart_daemon(void);
