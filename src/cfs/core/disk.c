#include <string.h>
#include "base/numbers.h"
#include "base/sorted.h"
#include "cfs/core/replica_priv.h"

/*
 * What is on disk (S10, S12, S16): the accepted state, where it stands in the history, and for
 * each update not known to be committed what takes it back. One write at a time; whatever has come
 * meanwhile goes into the next one.
 *
 * Rows of our table: "tip" (database id, promised, installed, sequence, history, digest of tree and
 * records), "record/KEY", "undo/SEQUENCE" (16 hex digits).
 */
#define TIP_KEY "tip"
#define RECORD_PREFIX "record/"
#define UNDO_PREFIX "undo/"

static GBytes *
tip_encode(const Replica *r)
{
    GByteArray *bytes = g_byte_array_sized_new(128);

    q_put_u64(bytes, r->database);
    epoch_put(bytes, r->promised);
    epoch_put(bytes, r->installed);
    q_put_u64(bytes, r->accepted->sequence);
    digest_put(bytes, r->accepted->history);
    digest_put(bytes, state_digest(r->accepted));
    return g_byte_array_free_to_bytes(bytes);
}

/* ------------------------------------------------------------------ loading */

/* After tree and records. What is not as we wrote it, byte for byte, is damaged, or another
 * program's work; it must not be taken for the history that the tip names (S6). */
static bool
load_tip(Replica *r, GBytes *value, bool edited, GError **error)
{
    Digest content = state_digest(r->accepted);
    QReader reader;

    q_reader_init_bytes(&reader, value);
    r->database = q_get_u64(&reader);
    r->promised = epoch_get(&reader);
    r->installed = epoch_get(&reader);
    r->accepted->sequence = q_get_u64(&reader);
    r->accepted->history = digest_get(&reader);
    if (reader.offset < reader.length) /* one of an earlier version ends here */
        content = digest_get(&reader);
    if (!q_reader_done(&reader) || r->database == 0)
        return q_set_error(error, Q_ERROR_INVALID, "row 'tip' cannot be read");
    if (!edited && !digest_equal(content, state_digest(r->accepted)))
        return q_set_error(error, Q_ERROR_INVALID,
                           "the database does not contain what this node wrote to it");
    return true;
}

static int
compare_undo(gconstpointer a, gconstpointer b)
{
    /* Newest first: sixteen digits sort as numbers. */
    return -strcmp((*(StoreRow *const *)a)->key, (*(StoreRow *const *)b)->key);
}

/* After an upgrade, @shown is from a release that included the list of epochs in it. */
static bool
was_shown(const Replica *r, Digest shown)
{
    const State *state = r->visible;

    return digest_equal(shown, replica_shown(r))
           || digest_equal(
               shown, digest_chain(state_digest(state), &state->sequence, sizeof state->sequence));
}

/* The visible state is the accepted one without what nobody is known to have committed (S13).
 * What an earlier process has shown is committed, so readers do not see it disappear. */
static bool
undo_tail(Replica *r, GPtrArray *undo, Digest shown, GError **error)
{
    g_ptr_array_sort(undo, compare_undo);
    for (guint i = 0; i < undo->len; i++) {
        const StoreRow *row = undo->pdata[i];
        uint64_t sequence = g_ascii_strtoull(row->key + strlen(UNDO_PREFIX), NULL, 16);
        g_queue_push_head(&r->undo_written, g_memdup2(&sequence, sizeof sequence));
        if (was_shown(r, shown))
            continue;
        if (!delta_undo_decode_apply(row->value, r->visible))
            return q_set_error(error, Q_ERROR_INVALID, "row '%s' cannot be read", row->key);
        r->visible->sequence = sequence - 1;
    }
    return true;
}

/* Returns: the tip; NULL if there is none */
static GBytes *
load_rows(Replica *r, const ReplicaSetup *setup, GPtrArray *undo)
{
    GBytes *tip = NULL;

    for (guint i = 0; i < setup->rows->len; i++) {
        StoreRow *row = &g_array_index(setup->rows, StoreRow, i);
        if (strcmp(row->key, TIP_KEY) == 0)
            tip = row->value;
        else if (g_str_has_prefix(row->key, RECORD_PREFIX))
            records_set(r->accepted->records, row->key + strlen(RECORD_PREFIX), row->value);
        else if (g_str_has_prefix(row->key, UNDO_PREFIX))
            g_ptr_array_add(undo, row);
    }
    return tip;
}

/* A database that names no other node begins a cluster of which it is the only voter. */
static void
found_cluster(Replica *r)
{
    uint64_t cluster = q_random_id(&r->random), lineage = q_random_id(&r->random);
    g_autoptr(Config) config = config_sole(r->node_id, r->node, r->database, cluster, lineage);
    g_autoptr(GBytes) value = config_encode(config);

    records_set(r->accepted->records, "config", value);
    r->whole = true;
}

static bool
is_sole_voter(const Replica *r)
{
    return r->config->n == 1 && r->config->n_old == 0 && r->config->voters[0].node_id == r->node_id
           && r->config->voters[0].database == r->database;
}

bool
disk_load(Replica *r, const ReplicaSetup *setup, GError **error)
{
    g_autoptr(GPtrArray) undo = g_ptr_array_new();

    r->accepted = state_new();
    GBytes *tip = load_rows(r, setup, undo);
    Tree *tree = tree_load(setup->entries, setup->version, setup->writer, setup->mtime_s, error);
    if (tree == NULL)
        return false;
    tree_free(r->accepted->tree);
    r->accepted->tree = tree;
    if (tip != NULL && !load_tip(r, tip, setup->local_edit, error))
        return false;
    if (tip == NULL) {
        r->database = q_random_id(&r->random);
        r->tip_dirty = true;
        if (!adopt_hold_vms(r, error))
            return false;
        if (!setup->join && !adopt_database(r, setup->version))
            found_cluster(r);
    }
    r->config = config_of(r->accepted->records);
    if (records_get(r->accepted->records, "config") != NULL && r->config == NULL)
        return q_set_error(error, Q_ERROR_INVALID, "row 'record/config' cannot be read");
    bool clustered = tree_lookup(r->accepted->tree, "corosync.conf") != NULL;
    if (!clustered && r->config != NULL && !is_sole_voter(r)) {
        /* Taken out of its cluster by hand, with `-l`: from now on it is one of its own. */
        found_cluster(r);
        config_unref(r->config);
        r->config = config_of(r->accepted->records);
    }
    if (setup->local_edit && clustered) {
        r->database = q_random_id(&r->random); /* S6: what is edited alone counts for nothing */
        r->override = config_sole(r->node_id, r->node, r->database,
                                  r->config != NULL ? r->config->cluster : q_random_id(&r->random),
                                  r->config != NULL ? r->config->lineage : q_random_id(&r->random));
        r->tip_dirty = true;
    }
    r->visible = state_copy(r->accepted);
    r->visible_known = undo->len == 0;
    if (tip != NULL)
        r->durable =
            (Durable){ r->promised, r->installed, r->accepted->sequence, r->accepted->history };
    if (setup->suspect) {
        /* S16: the file shows what the kernel remembers, which need not be on disk. */
        r->disk_bad = r->whole = true;
        r->durable = (Durable){ 0 };
    }
    return undo_tail(r, undo, setup->shown, error);
}

/* ------------------------------------------------------------------ what has changed */

static void
dirty_entry(Replica *r, uint64_t inode)
{
    if (inode != TREE_ROOT)
        g_array_append_val(r->dirty_entries, inode);
}

void
disk_dirty_delta(Replica *r, const Delta *delta)
{
    for (guint i = 0; i < delta->changes->len; i++) {
        const StateChange *change = &g_array_index(delta->changes, StateChange, i);
        if (change->key != NULL)
            g_hash_table_add(r->dirty_records, g_strdup(change->key));
        else
            dirty_entry(r, change->inode);
    }
    r->tip_dirty = true;
}

/* Another state in place of ours: rows that differ (S10). */
void
disk_dirty_states(Replica *r, const State *before, const State *after)
{
    g_autoptr(GPtrArray) old = tree_all(before->tree), new = tree_all(after->tree);
    g_autoptr(GPtrArray) old_keys = records_keys(before->records, "");
    g_autoptr(GPtrArray) new_keys = records_keys(after->records, "");

    for (guint i = 0; i < old->len; i++) {
        const TreeEntry *entry = old->pdata[i];
        const TreeEntry *now = tree_find(after->tree, entry->inode);
        if (now == NULL || !digest_equal(now->digest, entry->digest))
            dirty_entry(r, entry->inode);
    }
    for (guint i = 0; i < new->len; i++) {
        const TreeEntry *entry = new->pdata[i];
        if (tree_find(before->tree, entry->inode) == NULL)
            dirty_entry(r, entry->inode);
    }
    for (guint i = 0; i < old_keys->len; i++)
        g_hash_table_add(r->dirty_records, g_strdup(old_keys->pdata[i]));
    for (guint i = 0; i < new_keys->len; i++)
        g_hash_table_add(r->dirty_records, g_strdup(new_keys->pdata[i]));
    r->tip_dirty = true;
}

/* ------------------------------------------------------------------ writing */

static void
row_clear(gpointer data)
{
    StoreRow *row = data;

    g_free(row->key);
    g_clear_pointer(&row->value, g_bytes_unref);
}

static StoreWrite *
store_write_new(void)
{
    StoreWrite *write = g_new0(StoreWrite, 1);

    write->entries = g_ptr_array_new_with_free_func((GDestroyNotify)tree_entry_unref);
    write->removed = g_array_new(FALSE, FALSE, sizeof(uint64_t));
    write->rows = g_array_new(FALSE, FALSE, sizeof(StoreRow));
    g_array_set_clear_func(write->rows, row_clear);
    return write;
}

void
store_write_free(StoreWrite *write)
{
    if (write == NULL)
        return;
    g_ptr_array_unref(write->entries);
    g_array_unref(write->removed);
    g_array_unref(write->rows);
    g_free(write);
}

static void
add_row(StoreWrite *write, char *key, GBytes *value)
{
    StoreRow row = { key, value };

    g_array_append_val(write->rows, row);
}

static void
add_record(Replica *r, StoreWrite *write, const char *key)
{
    GBytes *value = records_get(r->accepted->records, key);

    add_row(write, g_strconcat(RECORD_PREFIX, key, NULL),
            value == NULL ? NULL : g_bytes_ref(value));
}

static void
add_changes(Replica *r, StoreWrite *write)
{
    g_autoptr(GPtrArray) keys = q_sorted_keys(r->dirty_records);
    uint64_t last = TREE_ROOT;

    g_array_sort(r->dirty_entries, q_compare_u64);
    for (guint i = 0; i < r->dirty_entries->len; i++) {
        uint64_t inode = g_array_index(r->dirty_entries, uint64_t, i);
        const TreeEntry *entry = tree_find(r->accepted->tree, inode);
        if (inode == last)
            continue;
        last = inode;
        if (entry != NULL)
            g_ptr_array_add(write->entries, tree_entry_ref((TreeEntry *)entry));
        else
            g_array_append_val(write->removed, inode);
    }
    for (guint i = 0; i < keys->len; i++)
        add_record(r, write, keys->pdata[i]);
}

static void
add_everything(Replica *r, StoreWrite *write)
{
    g_autoptr(GPtrArray) entries = tree_all(r->accepted->tree);
    g_autoptr(GPtrArray) keys = records_keys(r->accepted->records, "");

    write->whole = true;
    for (guint i = 0; i < entries->len; i++)
        g_ptr_array_add(write->entries, tree_entry_ref(entries->pdata[i]));
    for (guint i = 0; i < keys->len; i++)
        add_record(r, write, keys->pdata[i]);
}

static char *
undo_key(uint64_t sequence)
{
    char *key = g_strdup(UNDO_PREFIX "0000000000000000");

    for (char *digit = key + strlen(key) - 1; sequence != 0; sequence >>= 4)
        *digit-- = "0123456789abcdef"[sequence & 15];
    return key;
}

/* Undo of what is pending and not there yet; what is committed needs none any more. */
static void
add_undo(Replica *r, StoreWrite *write)
{
    uint64_t pending_from = UINT64_MAX;

    for (GList *at = r->pending.head; at != NULL; at = at->next) {
        Pending *pending = at->data;
        if (pending->is_mark)
            continue;
        pending_from = MIN(pending_from, pending->delta->sequence);
        if (pending->written && !write->whole)
            continue;
        GByteArray *bytes = g_byte_array_sized_new(128);
        delta_undo_encode(pending->delta, bytes);
        add_row(write, undo_key(pending->delta->sequence), g_byte_array_free_to_bytes(bytes));
        if (!pending->written)
            g_queue_push_tail(&r->undo_written,
                              g_memdup2(&pending->delta->sequence, sizeof(uint64_t)));
        pending->written = true;
    }
    /* Also those of a history that is given up: nothing pending is as old, or as they were. */
    while (!g_queue_is_empty(&r->undo_written)) {
        uint64_t sequence = *(uint64_t *)r->undo_written.head->data;
        if (sequence >= pending_from)
            break;
        g_free(g_queue_pop_head(&r->undo_written));
        if (!write->whole)
            add_row(write, undo_key(sequence), NULL);
    }
}

/* The rows of undo on disk belong to another history than the one that is written now. */
void
disk_forget_undo(Replica *r)
{
    for (GList *at = r->undo_written.head; at != NULL; at = at->next) {
        uint64_t *sequence = at->data;
        g_array_append_val(r->undo_stale, *sequence);
    }
    g_queue_clear_full(&r->undo_written, g_free);
    g_queue_init(&r->undo_written);
}

/* When to begin a write: the updates of a round come in several messages, and one sync is enough.
 * What we have confirmed is not waited for: others accept it by our word, and give us none soon. */
static int64_t
due_ms(const Replica *r)
{
    const Item *newest = r->plan != NULL ? g_queue_peek_tail(&r->plan->items) : NULL;
    bool own = r->plan != NULL && r->plan->sent_ms != 0 && r->flight.length > 0;
    int64_t due = own ? r->plan->sent_ms + ROUND_MS : 0;

    if (r->disk_bad)
        return r->disk_again_ms;
    if (newest != NULL && newest->position > r->plan->confirm_said)
        due = newest->since_ms + ROUND_MS;
    return r->dirty_ms == 0 ? due : MIN(due, r->dirty_ms + ROUND_MAX_MS);
}

void
disk_idle(Replica *r)
{
    bool dirty = r->tip_dirty || r->whole;

    if (dirty && r->dirty_ms == 0)
        r->dirty_ms = r->now.mono_ms;
    if (!r->started || r->token != 0 || !dirty || r->now.mono_ms < due_ms(r))
        return;
    StoreWrite *write = store_write_new();
    if (r->whole || r->disk_bad)
        add_everything(r, write);
    else
        add_changes(r, write);
    for (guint i = 0; i < r->undo_stale->len && !write->whole; i++)
        add_row(write, undo_key(g_array_index(r->undo_stale, uint64_t, i)), NULL);
    g_array_set_size(r->undo_stale, 0);
    add_undo(r, write);
    add_row(write, g_strdup(TIP_KEY), tip_encode(r));
    write->figures = tree_figures(r->accepted->tree);
    write->new_file = r->disk_bad;
    write->keep_aside = r->keep_aside;

    r->writing =
        (Durable){ r->promised, r->installed, r->accepted->sequence, r->accepted->history };
    g_array_set_size(r->dirty_entries, 0);
    g_hash_table_remove_all(r->dirty_records);
    r->tip_dirty = r->whole = r->keep_aside = false;
    r->dirty_ms = 0;
    r->token = ++r->last_token;
    r->writing_ms = r->now.mono_ms;
    ReplicaEffect effect = { .kind = EFFECT_PERSIST,
                             .persist = { .token = r->token, .write = write } };
    g_array_append_val(r->effects, effect);
}

void
disk_persisted(Replica *r, uint64_t token, bool failed)
{
    if (token == 0 || token != r->token)
        return;
    r->token = 0;
    r->disk_hangs = false;
    if (failed) {
        /* S16: what is there now is not believed; write all of it to a new file. */
        if (!r->disk_bad)
            replica_notice(r, NOTICE_DISK_BAD, 0, 0, "%s", "");
        r->disk_bad = true;
        r->whole = true;
        r->durable.installed = (Epoch){ 0 };
        r->disk_again_ms = r->now.mono_ms + DISK_AGAIN_MS;
        epoch_quorum(r);
        return;
    }
    if (r->disk_bad) {
        r->disk_bad = false;
        replica_notice(r, NOTICE_DISK_GOOD, 0, 0, "%s", "");
    }
    r->durable = r->writing;
    epoch_persisted(r);
    order_own_durable(r);
    epoch_quorum(r);
}

void
disk_tick(Replica *r)
{
    r->disk_hangs = r->token != 0 && r->now.mono_ms - r->writing_ms >= REPLICA_DISK_HUNG_MS;
}

bool
replica_disk_hangs(const Replica *r)
{
    return r->disk_hangs;
}

int64_t
disk_wake(const Replica *r)
{
    if (r->token != 0 && !r->disk_hangs)
        return r->writing_ms + REPLICA_DISK_HUNG_MS;
    return r->token == 0 && (r->tip_dirty || r->whole) ? due_ms(r) : INT64_MAX;
}
