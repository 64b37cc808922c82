#include "notify/delivery.h"
#include <inttypes.h>
#include <string.h>
#include "notify/core/reach.h"
#include "notify/dispatch.h"
#include "notify/queue.h"
#include "sys/clock.h"
#include "sys/log.h"

enum {
    NEW_FILES_AT_ONCE = 100,
    REMOVALS_AT_ONCE = 300, /* an update must fit into one message to quorate-cfsd */
};

struct NotifyDeliverer {
    NotifyDispatch *dispatch;
    NotifyLedger *ledger; /* as committed; NULL: to be read */
    uint64_t version;
    bool is_current; /* no notice, queue file or ledger has changed since the last round */
};

/* One tick. */
typedef struct {
    NotifyDeliverer *deliverer;
    CfsClient *cfs;
    NotifyContext *context; /* NULL until it is needed */
    GHashTable *known;      /* names of the queue's files whose events are in the ledger (a set) */
    GHashTable *files;      /* name -> GPtrArray of NotifyEvent, as far as they were read */
    bool changed;
} Round;

NotifyDeliverer *
notify_deliverer_new(void)
{
    NotifyDeliverer *deliverer = g_new0(NotifyDeliverer, 1);

    deliverer->dispatch = notify_dispatch_new();
    return deliverer;
}

static GHashTable *
files_in_use(const NotifyLedger *ledger)
{
    GHashTable *names = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);

    for (guint i = 0; i < ledger->entries->len; i++) {
        const NotifyEntry *entry = ledger->entries->pdata[i];

        if (entry->file != NULL) {
            g_hash_table_add(names, g_strdup(entry->file));
        }
    }
    return names;
}

/* Tests of targets and other senders also write the ledger. */
static bool
refresh_ledger(NotifyDeliverer *deliverer, CfsClient *cfs, GError **error)
{
    g_autofree char *directory = g_path_get_dirname(NOTIFY_LEDGER_FILE);
    g_autoptr(GPtrArray) entries = cfs_list(cfs, directory, NULL);
    uint64_t version = CFS_ABSENT;

    for (guint i = 0; entries != NULL && i < entries->len; i++) {
        const CfsEntry *entry = entries->pdata[i];

        if (strcmp(entry->name, &NOTIFY_LEDGER_FILE[strlen(directory) + 1]) == 0) {
            version = entry->version;
        }
    }
    if (deliverer->ledger == NULL || version != deliverer->version) {
        notify_ledger_free(deliverer->ledger);
        deliverer->ledger = notify_ledger_read(cfs, &deliverer->version, error);
    }
    return deliverer->ledger != NULL;
}

static bool
need_context(Round *round, GError **error)
{
    if (round->context == NULL) {
        round->context = notify_context_read(round->cfs, error);
    }
    return round->context != NULL;
}

static const GPtrArray *
events_of(Round *round, const char *name, GError **error)
{
    GPtrArray *events = g_hash_table_lookup(round->files, name);

    if (events == NULL && (events = notify_queue_read(round->cfs, name, error)) != NULL) {
        g_hash_table_insert(round->files, g_strdup(name), events);
    }
    return events;
}

static NotifyEvent *
load_entry(const NotifyEntry *entry, gpointer round, GError **error)
{
    const GPtrArray *events = entry->file != NULL ? events_of(round, entry->file, error) : NULL;

    if (events == NULL && entry->file != NULL) {
        return NULL;
    }
    for (guint i = 0; events != NULL && i < events->len; i++) {
        const NotifyEvent *event = events->pdata[i];

        if (strcmp(event->id, entry->event->id) == 0) {
            return notify_event_copy(event);
        }
    }
    q_set_error(error, Q_ERROR_NOT_FOUND, "the event was removed from " NOTIFY_QUEUE_DIR);
    return NULL;
}

static bool
route_file(Round *round, const char *name, GError **error)
{
    const GPtrArray *events = need_context(round, error) ? events_of(round, name, error) : NULL;

    if (events == NULL) {
        return false;
    }
    for (guint i = 0; i < events->len; i++) {
        g_auto(GStrv) targets = notify_route(round->context, events->pdata[i]);

        notify_ledger_add(round->deliverer->ledger, events->pdata[i], name,
                          (const char *const *)targets, q_clock_wall_ms());
    }
    g_hash_table_add(round->known, g_strdup(name));
    round->changed = true;
    return true;
}

static bool
route_new_files(Round *round, GError **error)
{
    g_autoptr(GPtrArray) entries = notify_queue_list(round->cfs, error);
    int routed = 0;

    for (guint i = 0; entries != NULL && i < entries->len && routed < NEW_FILES_AT_ONCE; i++) {
        const CfsEntry *entry = entries->pdata[i];

        if (entry->is_dir || g_hash_table_contains(round->known, entry->name)) {
            continue;
        }
        if (!route_file(round, entry->name, error)) {
            return false;
        }
        routed++;
    }
    return entries != NULL;
}

/* Commits the ledger and removes the files that it no longer needs. A file that outlives its
 * entries is routed again, which repeats its events only if the history has forgotten them. */
static bool
commit(Round *round, GError **error)
{
    NotifyDeliverer *deliverer = round->deliverer;
    g_autoptr(GPtrArray) entries = notify_queue_list(round->cfs, error);
    int64_t dropped = deliverer->ledger->dropped;
    int removals = 0;

    if (entries == NULL) {
        return false;
    }
    g_autofree char *text = notify_ledger_text(deliverer->ledger);
    g_autoptr(GHashTable) used = files_in_use(deliverer->ledger);
    g_autoptr(CfsTxn) txn = cfs_txn_new();
    cfs_txn_if_version(txn, NOTIFY_LEDGER_FILE, deliverer->version);
    cfs_txn_write(txn, NOTIFY_LEDGER_FILE, text);
    for (guint i = 0; i < entries->len; i++) {
        const char *name = ((const CfsEntry *)entries->pdata[i])->name;
        g_autofree char *path = g_strconcat(NOTIFY_QUEUE_DIR "/", name, NULL);

        if (!g_hash_table_contains(round->known, name) || g_hash_table_contains(used, name)) {
            continue;
        }
        if (++removals % REMOVALS_AT_ONCE == 0) {
            if (!cfs_txn_commit(round->cfs, g_steal_pointer(&txn), NULL, error)) {
                return false;
            }
            notify_dispatch_stored(deliverer->dispatch);
            txn = cfs_txn_new();
        }
        cfs_txn_remove(txn, path);
    }
    if (!cfs_txn_commit(round->cfs, g_steal_pointer(&txn), NULL, error)) {
        return false;
    }
    notify_dispatch_stored(deliverer->dispatch);
    if (deliverer->ledger->dropped > dropped) {
        q_err("the notification queue is full: dropped %" PRId64 " events",
              deliverer->ledger->dropped - dropped);
    }
    round->changed = false;
    return refresh_ledger(deliverer, round->cfs, error);
}

/* The present settings are the best that is known about such a success. */
static bool
bind_successes(Round *round, GError **error)
{
    JsonObject *results = round->deliverer->ledger->targets;

    for (const char *target; (target = notify_success_unbound(results)) != NULL;) {
        if (!need_context(round, error)) {
            return false;
        }
        g_autofree char *digest = notify_target_digest(round->context, target);
        notify_success_bind(results, target, digest);
        round->changed = true;
    }
    return true;
}

static bool
run_round(Round *round, bool has_results, bool is_sender, GError **error)
{
    NotifyDeliverer *deliverer = round->deliverer;

    notify_dispatch_record(deliverer->dispatch, deliverer->ledger);
    round->changed = has_results;
    if ((is_sender && !(route_new_files(round, error) && bind_successes(round, error)))
        || (round->changed && !commit(round, error))) {
        return false;
    }
    if (!is_sender || !notify_dispatch_has_due(deliverer->dispatch, deliverer->ledger)) {
        return true;
    }
    return need_context(round, error)
           && (!notify_dispatch_start(deliverer->dispatch, deliverer->ledger, round->context,
                                      load_entry, round)
               || commit(round, error));
}

void
notify_deliverer_invalidate(NotifyDeliverer *deliverer)
{
    deliverer->is_current = false;
}

bool
notify_deliverer_tick(NotifyDeliverer *deliverer, CfsClient *cfs, bool is_sender, GError **error)
{
    bool has_results = notify_dispatch_collect(deliverer->dispatch);

    if (!is_sender && !has_results) {
        g_clear_pointer(&deliverer->ledger, notify_ledger_free);
        return true;
    }
    if (deliverer->is_current && deliverer->ledger != NULL && !has_results
        && !notify_dispatch_has_due(deliverer->dispatch, deliverer->ledger)) {
        return true;
    }
    deliverer->is_current = false;
    if ((is_sender && !notify_queue_take_notices(cfs, error))
        || !refresh_ledger(deliverer, cfs, error)) {
        return false;
    }
    g_autoptr(GHashTable) known = files_in_use(deliverer->ledger);
    g_autoptr(GHashTable) files =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)g_ptr_array_unref);
    Round round = { .deliverer = deliverer, .cfs = cfs, .known = known, .files = files };
    bool done = run_round(&round, has_results, is_sender, error);

    notify_context_free(round.context);
    if (!done) {
        g_clear_pointer(&deliverer->ledger, notify_ledger_free); /* it has uncommitted changes */
    }
    deliverer->is_current = done && is_sender;
    return done;
}
