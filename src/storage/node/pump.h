#pragma once
#include "base/error.h"

/* A storage's tool at one end of a pipe, in a thread, and the caller at the other. */
typedef struct StoragePump StoragePump;

typedef bool (*StoragePumpFunc)(int fd, gpointer data, GError **error);
typedef enum { STORAGE_PUMP_WRITES, STORAGE_PUMP_READS } StoragePumpWay; /* what the tool does */

/** storage_pump_new: @data is the thread's until storage_pump_end(). */
StoragePump *storage_pump_new(StoragePumpWay way, StoragePumpFunc func, gpointer data,
                              GError **error);

int storage_pump_fd(const StoragePump *pump); /* the caller's end; borrowed */

/** storage_pump_end: closes the pipe, which also ends a tool that is not done; waits for it, and
 *  frees @pump. Returns: what @func has */
bool storage_pump_end(StoragePump *pump, GError **error);
