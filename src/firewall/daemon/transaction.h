#pragma once
#include "base/error.h"

/* Transactions of libnftables. */

/** fw_transaction_run: waits. A large one runs in a child process. @dry: only checks it */
bool fw_transaction_run(const char *commands, bool dry, GError **error);
bool fw_transaction_is_large(const char *commands);

/* A transaction in a child process, beside the main loop. */
typedef struct FwTransaction FwTransaction;

/** fw_transaction_start:
 *  @make: runs in the child, which has no descriptors of the daemon. Returns: the commands
 *  @done: is called from the main loop, with the error or %NULL */
FwTransaction *fw_transaction_start(char *(*make)(gpointer data),
                                    void (*done)(const GError *error, gpointer data), gpointer data,
                                    GError **error);

/** fw_transaction_free: kills it if it still runs; it may have been committed. NULL is fine. */
void fw_transaction_free(FwTransaction *transaction);
