#pragma once
#include <glib.h>

/* Notices changes of a file of this host on which built-in rules depend. It polls: such a file can
 * be a link into a directory that another program recreates, where inotify misses changes. */
typedef struct FwFileWatch FwFileWatch;

/** fw_file_watch_new: @path is borrowed. The watch is disabled at first. */
FwFileWatch *fw_file_watch_new(const char *path, guint poll_s, void (*changed)(gpointer data),
                               gpointer data);
void fw_file_watch_free(FwFileWatch *watch);

/** fw_file_watch_enable: the first poll after a pause always reports a change. */
void fw_file_watch_enable(FwFileWatch *watch, bool enabled);
