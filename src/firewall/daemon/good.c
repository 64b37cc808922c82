#include "firewall/daemon/good.h"
#include <string.h>
#include "base/sorted.h"
#include "base/string_list.h"
#include "cfs/client/queries.h"
#include "firewall/load.h"
#include "sys/clock.h"
#include "sys/log.h"

enum {
    REMOVAL_MS = 2000, /* editors remove or empty a file while they save it */
    NEXT_MS = 20,
    RETRY_MS = 2000,
    BATCH_FILES = 60, /* a request to cfsd carries at most 64 descriptors */
    BATCH_BYTES = 1 << 20,
    LARGE_BYTES = 64 * 1024,
    TURN_MS = 300, /* between the nodes' attempts to copy a large file */
};

struct FwGood {
    CfsClient *cfs;
    const FwInputs *inputs;
    GHashTable *valid;   /* paths */
    GHashTable *waiting; /* "PATH VERSION" -> int64_t: since when that text has waited, in ms */
    bool sending, failing;
    guint timer;
};

typedef struct {
    CfsTxn *txn;
    int files;
    size_t bytes;
    bool copies;
    GHashTable *waiting;
    int64_t now_ms, due_ms;
} Batch;

/* Whether the present text of @source has been there for @wait_ms. */
static bool
has_waited(const FwGood *good, Batch *batch, const FwSource *source, int64_t wait_ms)
{
    char *key = g_strdup_printf("%s %" G_GUINT64_FORMAT, source->path, source->text_version);
    const int64_t *known = g_hash_table_lookup(good->waiting, key);
    int64_t since_ms = known != NULL ? *known : batch->now_ms;

    g_hash_table_insert(batch->waiting, key, g_memdup2(&since_ms, sizeof since_ms));
    if (since_ms + wait_ms > batch->now_ms) {
        batch->due_ms = MIN(batch->due_ms, since_ms + wait_ms);
    }
    return since_ms + wait_ms <= batch->now_ms;
}

/* Even the first node waits until it has applied the file: its status would queue behind the copy.
 */
static int64_t
turn_ms(CfsClient *cfs)
{
    g_autoptr(GHashTable) online = cfs_online_nodes(cfs);
    g_autoptr(GPtrArray) nodes = q_sorted_keys(online);
    guint rank = 0;

    g_ptr_array_find_with_equal_func(nodes, cfs_client_node(cfs), g_str_equal, &rank);
    return (int64_t)rank * TURN_MS + 1;
}

static void
add_copy(const FwGood *good, Batch *batch, const FwSource *source)
{
    size_t bytes = strlen(source->text);

    if ((bytes > LARGE_BYTES && !has_waited(good, batch, source, turn_ms(good->cfs)))
        || batch->files >= BATCH_FILES
        || (batch->bytes > 0 && batch->bytes + bytes > BATCH_BYTES)) {
        return;
    }
    g_autofree char *path = fw_good_path(source->path);
    if (!batch->copies) {
        static const char *const directories[] = { "firewall", FW_GOOD_DIR };

        for (size_t i = 0; i < G_N_ELEMENTS(directories) && source->good == NULL; i++) {
            g_autoptr(GPtrArray) entries = cfs_list(good->cfs, directories[i], NULL);
            if (entries == NULL) {
                cfs_txn_mkdir(batch->txn, directories[i]);
            }
        }
        batch->copies = true;
    }
    /* A text that was in force becomes the good version even if the file has changed since, unless
     * the good version is newer. */
    if (source->good_version > source->text_version) {
        cfs_txn_if_version(batch->txn, source->path, source->text_version);
    }
    cfs_txn_if_version(batch->txn, path, source->good_version);
    cfs_txn_write(batch->txn, path, source->text);
    batch->bytes += bytes;
    batch->files++;
}

static void
add_removal(Batch *batch, const char *path, uint64_t version, const FwSource *source)
{
    if (batch->files < BATCH_FILES) {
        cfs_txn_if_version(batch->txn, source->path, source->text_version);
        cfs_txn_if_version(batch->txn, path, version);
        cfs_txn_remove(batch->txn, path);
        batch->files++;
    }
}

static void
add_source(const FwGood *good, Batch *batch, const FwSource *source)
{
    if (source->held == NULL && source->held_version != CFS_ABSENT) {
        g_autofree char *held = fw_held_path(source->path);
        add_removal(batch, held, source->held_version, source); /* it is about an earlier text */
    }
    if (fw_text_is_blank(source->text)) {
        if (source->good != NULL && source->held == NULL && fw_good_is_valid(good, source->path)
            && has_waited(good, batch, source, REMOVAL_MS)) {
            g_autofree char *path = fw_good_path(source->path);
            add_removal(batch, path, source->good_version, source);
        }
    } else if (fw_good_is_valid(good, source->path) && g_strcmp0(source->text, source->good) != 0) {
        add_copy(good, batch, source);
    }
}

static gboolean
on_timer(gpointer data)
{
    FwGood *good = data;

    good->timer = 0;
    fw_good_update(good, good->inputs);
    return G_SOURCE_REMOVE;
}

static void
update_in(FwGood *good, int64_t delay_ms)
{
    g_clear_handle_id(&good->timer, g_source_remove);
    good->timer = g_timeout_add((guint)delay_ms, on_timer, good);
}

static void
on_committed(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
    FwGood *good = data;
    /* Another node was quicker. */
    bool failed = ok == NULL && error->code != Q_ERROR_CONFLICT && error->code != Q_ERROR_EXISTS;

    if (failed && !good->failing && error->code != Q_ERROR_NO_QUORUM) {
        q_warn("cannot update the good versions in " FW_GOOD_DIR ", retrying: %s", error->message);
    }
    good->sending = false;
    update_in(good, failed || (ok == NULL && good->failing) ? RETRY_MS : NEXT_MS);
    good->failing = ok == NULL;
}

void
fw_good_update(FwGood *good, const FwInputs *inputs)
{
    good->inputs = inputs;
    g_clear_handle_id(&good->timer, g_source_remove);
    if (inputs == NULL || good->sending) {
        return;
    }
    g_autofree const FwSource **sources = q_sorted_values(inputs->sources);
    g_autoptr(CfsTxn) txn = cfs_txn_new();
    Batch batch = { .txn = txn,
                    .waiting = q_string_table_new(),
                    .now_ms = q_clock_mono_ms(),
                    .due_ms = G_MAXINT64 };

    for (const FwSource **source = sources; *source != NULL; source++) {
        add_source(good, &batch, *source);
    }
    g_hash_table_unref(good->waiting);
    good->waiting = batch.waiting;
    if (batch.files > 0) {
        good->sending = true;
        cfs_client_send(good->cfs, "update", cfs_txn_arguments(g_steal_pointer(&txn)), on_committed,
                        good);
        return;
    }
    good->failing = false;
    if (batch.due_ms != G_MAXINT64) {
        update_in(good, batch.due_ms - batch.now_ms);
    }
}

void
fw_good_note(FwGood *good, const FwRuleset *ruleset)
{
    g_hash_table_remove_all(good->valid);
    for (guint i = 0; i < ruleset->files->len; i++) {
        g_hash_table_insert(good->valid,
                            g_strdup(g_array_index(ruleset->files, FwFileState, i).path), NULL);
    }
    for (guint i = 0; i < ruleset->errors->len; i++) {
        g_hash_table_remove(good->valid, g_array_index(ruleset->errors, FwProblem, i).path);
    }
}

bool
fw_good_is_valid(const FwGood *good, const char *path)
{
    return g_hash_table_contains(good->valid, path);
}

FwGood *
fw_good_new(CfsClient *cfs)
{
    FwGood *good = g_new0(FwGood, 1);

    good->cfs = cfs;
    good->valid = q_string_table_new();
    good->waiting = q_string_table_new();
    return good;
}

void
fw_good_free(FwGood *good)
{
    g_clear_handle_id(&good->timer, g_source_remove);
    g_hash_table_unref(good->valid);
    g_hash_table_unref(good->waiting);
    g_free(good);
}
