#pragma once
#include "cfs/client/client.h"
#include "rpc/frame.h"

/* For tests: a socket elsewhere than Q_CFS_SOCKET. Else as in client.h. */
CfsClient *cfs_client_connect_path(const char *path, const char *program, GError **error);
CfsClient *cfs_client_new_async_path(const char *path, const char *program, CfsClientFunc connected,
                                     CfsClientFunc lost, gpointer data);

int64_t
cfs_client_left_ms(const CfsClient *client); /* "left_ms" of the last call's refusal, or 0 */
