#pragma once
#include <glib.h>

/* Returns: the milliseconds until it is due again; 0: only after a change */
typedef int (*HttpUpkeepFunc)(gpointer data);

/** http_upkeep_start: calls @run in a thread of quorate-apid whenever it is due, or the quorum or
 *  the file @path in /etc/pve has changed. One call runs at a time. */
void http_upkeep_start(const char *path, HttpUpkeepFunc run, gpointer data);

/** http_upkeep_start_both: likewise for two files */
void http_upkeep_start_both(const char *path, const char *other_path, HttpUpkeepFunc run,
                            gpointer data);
