#pragma once
#include "base/error.h"

/* Ports of consoles: numbers 5900 to 5999, each a folder that only root can enter, and in it the
 * Unix socket of the one who has reserved it. */
enum { CONSOLE_PORT_FIRST = 5900, CONSOLE_PORT_LAST = 5999 };

/* For the client, from when the socket listens: a busy node's time to get there does not count. */
enum { CONSOLE_WAIT_S = 10 };

/** console_port_take: reserves one until its client has come, or is overdue. Returns: 0 with
 * Q_ERROR_FULL */
int console_port_take(GError **error);

/** console_socket: Returns: (transfer full): the socket of @user's console of @path at @port.
 *  Another user's has another name: who had this port before them finds nothing. */
char *console_socket(int port, const char *user, const char *path);

/** console_socket_listen: Returns: a listening socket; -1 with an error */
int console_socket_listen(const char *path, GError **error);
void console_socket_release(const char *path);    /* and its port */
bool console_socket_is_awaited(const char *path); /* its port is taken */

/** console_farewell_put: why the client of the console at socket @path is shown out, for the one
 * who serves its websocket. Said before the connection is closed. */
void console_farewell_put(const char *path, const GError *why);

/** console_farewell_take: Returns: (transfer full): that text; NULL: it ended in order. @denied:
 * (out): its right to be there has ended; else something has failed */
char *console_farewell_take(const char *path, bool *denied);
