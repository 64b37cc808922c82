#include "cfs/daemon/last_good.h"
#include "base/property_string.h"
#include "base/text_encoding.h"
#include "history/store/recorder.h"
#include "rpc/frame.h"
#include "sys/paths.h"

/* An earlier version of a file of users or realms could grant what has been withdrawn. */
#define KEPT_FILES                                                                                 \
    "(storage|replication|datacenter|ha/[a-z]+|mapping/[a-z]+)\\.cfg|nodes/[^/]+/config"           \
    "|virtual-guest/cpu-models\\.conf"

typedef struct {
    HistorySearch search; /* first */
    CfsRequest *request;
    JsonObject *ok;
} Pending;

static void
respond(HistorySearch *search)
{
    g_autofree Pending *pending = (Pending *)search;
    g_autoptr(GBytes) content = search->content;

    if (content != nullptr) {
        gsize size;
        const void *data = g_bytes_get_data(content, &size);

        json_object_remove_member(pending->ok, "base64");
        json_object_set_int_member(pending->ok, "version", (int64_t)search->number);
        json_object_set_int_member(pending->ok, "size", (int64_t)size);
        cfs_json_set_bytes(pending->ok, size > 0 ? data : "", size);
    }
    cfs_request_ok(pending->request, pending->ok);
}

void
cfs_last_good_respond(CfsHistory *history, CfsRequest *request, const TreeEntry *entry,
                      JsonObject *ok)
{
    JsonObject *arguments = cfs_request_arguments(request);
    const char *path = q_json_string(arguments, "path", "");
    gsize size;
    const void *data = g_bytes_get_data(entry->data, &size);

    /* Only root gets it, because it may have a secret that the present version has not. */
    if (!json_object_has_member(ok, "base64") || !q_json_bool(arguments, "last_good", false)
        || !cfs_request_root(request) || !q_matches(KEPT_FILES, path)
        || q_text_is_readable(data, size)) {
        cfs_request_ok(request, ok);
        return;
    }
    g_autofree char *full = g_build_filename(Q_PVE_DIR, path, nullptr);
    g_autofree char *fault = q_text_encoding_fault(full, data, size);
    Pending *pending = g_new(Pending, 1);

    json_object_set_string_member(ok, "fault", fault);
    *pending = (Pending){ { path, entry->version, .done = respond }, request, ok };
    cfs_history_find_readable(history, &pending->search);
}
