#pragma once
#include "sys/sandbox.h"

/*
 * A qemu-nbd for one client, which cannot outlive this process. By itself, qemu-nbd stays for ever
 * if its client dies during the handshake, and its lock on the image then keeps a VM from starting.
 */
typedef struct BlockServer BlockServer;
struct nbd_handle;

/** block_server_connect: runs @argv and connects @nbd to it. @sandbox: (nullable)
 *  @what: the start of an error message
 *  Returns: (transfer full): to be freed after @nbd has been closed */
BlockServer *block_server_connect(struct nbd_handle *nbd, const char *const *argv,
                                  const QSandbox *sandbox, const char *what, GError **error);

void block_server_free(BlockServer *server);

/** block_server_has_ended: @pid was a server that this process has freed lately */
bool block_server_has_ended(pid_t pid);
