#include "http/seen.h"
#include "sys/clock.h"

enum { AGAIN_MS = 5 };

typedef struct {
    uint64_t wanted, seen;
    int64_t until_ms;
    CfsClient *cfs;
    HttpSeenFunc then;
    gpointer data;
} Wait;

/* @quorum: (nullable): cfsd's answer */
static bool
is_over(Wait *wait, JsonObject *quorum)
{
    if (quorum == NULL) {
        return true;
    }
    wait->seen = (uint64_t)q_json_int(quorum, "sequence", 0);
    return wait->seen >= wait->wanted || !q_json_bool(quorum, "quorate", false)
           || q_clock_mono_ms() >= wait->until_ms;
}

uint64_t
http_seen_await(CfsClient *cfs, uint64_t sequence)
{
    Wait wait = { .wanted = sequence, .until_ms = q_clock_mono_ms() + HTTP_SEEN_WAIT_MS };

    for (;;) {
        g_autoptr(JsonObject) quorum =
            cfs_client_call(cfs, "quorum", NULL, HTTP_SEEN_WAIT_MS, NULL);
        if (is_over(&wait, quorum)) {
            return wait.seen;
        }
        g_usleep(AGAIN_MS * 1000);
    }
}

static gboolean ask(gpointer data);

static void
on_quorum(CfsClient *cfs, JsonObject *ok, const GError *error, gpointer data)
{
    Wait *wait = data;

    if (!is_over(wait, ok)) {
        g_timeout_add(AGAIN_MS, ask, wait);
        return;
    }
    wait->then(wait->seen, wait->data);
    g_free(wait);
}

static gboolean
ask(gpointer data)
{
    cfs_client_send(((Wait *)data)->cfs, "quorum", NULL, on_quorum, data);
    return G_SOURCE_REMOVE;
}

void
http_seen_await_async(CfsClient *cfs, uint64_t sequence, HttpSeenFunc then, gpointer data)
{
    Wait *wait = g_new0(Wait, 1);

    *wait = (Wait){ .wanted = sequence,
                    .until_ms = q_clock_mono_ms() + HTTP_SEEN_WAIT_MS,
                    .cfs = cfs,
                    .then = then,
                    .data = data };
    ask(wait);
}
