#include <signal.h>
#include "storage/core/zfs_hole_search.h"
#include "storage/plugins/changes_priv.h"
#include "storage/zfs/zfspool_priv.h"
#include "sys/library.h"

/* The streams of zfs_hole_search.h. `zfs send` takes an offset only within a receiver's token, so
 * this uses libzfs_core, the stable interface of OpenZFS. */

static struct {
    int (*init)(void);
    int (*send_resume)(const char *snapshot, const char *from, int fd, int flags, uint64_t object,
                       uint64_t offset);
} libzfs_core;

typedef struct {
    const char *snapshot;
    uint64_t offset;
} Stream;

static gpointer
load(gpointer data)
{
    static const QLibrarySymbol symbols[] = {
        { "libzfs_core_init", (void **)&libzfs_core.init },
        { "lzc_send_resume", (void **)&libzfs_core.send_resume },
    };
    char *problem = q_library_load("libzfs_core.so.3", symbols, G_N_ELEMENTS(symbols));

    return problem != NULL || libzfs_core.init() == 0 ? problem : g_strdup("cannot open /dev/zfs");
}

/* In the pump's thread. The reader ends the stream by closing the pipe. */
static bool
send_stream(int fd, gpointer data, GError **error)
{
    const Stream *stream = data;
    sigset_t all;

    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, NULL);
    int code =
        libzfs_core.send_resume(stream->snapshot, NULL, fd, 0, ZFS_ZVOL_OBJECT, stream->offset);
    return code == 0 || q_set_error_errno(error, code, "cannot read '%s'", stream->snapshot);
}

static bool
feed(gpointer data, const uint8_t *bytes, size_t length, GError **error)
{
    ZfsHoleSearch *search = data;

    return zfs_send_parser_feed(&search->parser, bytes, length, error)
           && zfs_hole_search_wants_more(search);
}

static bool
search_stream(ZfsHoleSearch *search, Stream *stream, GError **error)
{
    static GOnce once = G_ONCE_INIT;
    const char *problem = g_once(&once, load, NULL);
    g_autoptr(GError) cause = NULL;

    if (problem != NULL) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED, "%s", problem);
    }
    if (storage_changes_pump(send_stream, stream, feed, search, &cause)) {
        return zfs_send_parser_end(&search->parser, error);
    }
    return cause == NULL || q_propagate_error(error, &cause);
}

bool
zfs_drop_old_holes(const char *base, ChangeSet *changes, GError **error)
{
    g_auto(ZfsHoleSearch) search = zfs_hole_search_new(changes);

    for (Stream stream = { base }; zfs_hole_search_next(&search, &stream.offset);) {
        if (!search_stream(&search, &stream, error)) {
            return false;
        }
    }
    zfs_hole_search_apply(&search, changes);
    return true;
}
