#include "sim/cfs/check_heard.h"
#include <string.h>
#include "cfs/core/record.h"
#include "cfs/core/wire.h"

#define RECORD_ROW "record/"
#define LEASE_ROW RECORD_ROW "lease/"

/* What voters say of leases, from the messages of the nodes and their disks. 17: a renewal is not
 * heard by who knows of a newer grant. 16: who heard one gives its lease away only when that is so
 * long ago as a lapse takes; were it judged by grants alone, a voter that does not wait would be
 * noticed only where a majority of them has its way. */

/* A lease of one generation. */
typedef struct {
    char *row; /* on disks */
    Generation generation;
    int64_t heard_us[SIM_NODES_MAX]; /* when each was given the newest renewal that it heard */
} Held;

typedef struct {
    Held *held;
    int64_t given_us[SIM_NODES_MAX];
} Renewal;

struct SimHeard {
    GHashTable *held;     /* char * "ROW E.S" → Held */
    GHashTable *renewals; /* key_of() → Renewal */
    GHashTable *queries;  /* key_of() → Held */
    GHashTable *grants;   /* GBytes: value of a row → Generation: what it says */
};

static void
held_free(gpointer data)
{
    g_free(((Held *)data)->row);
    g_free(data);
}

SimHeard *
sim_heard_new(void)
{
    SimHeard *heard = g_new0(SimHeard, 1);

    heard->held = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, held_free);
    heard->renewals = g_hash_table_new_full(g_int64_hash, g_int64_equal, g_free, g_free);
    heard->queries = g_hash_table_new_full(g_int64_hash, g_int64_equal, g_free, NULL);
    heard->grants = g_hash_table_new_full(NULL, NULL, (GDestroyNotify)g_bytes_unref, g_free);
    return heard;
}

void
sim_heard_free(SimHeard *heard)
{
    g_hash_table_unref(heard->renewals);
    g_hash_table_unref(heard->queries);
    g_hash_table_unref(heard->held);
    g_hash_table_unref(heard->grants);
    g_free(heard);
}

/* A holder counts its renewals; a new process of it begins again, with newer generations. Queries
 * are counted so too, and belong to a plan. */
static uint64_t
key_of(uint32_t node_id, uint64_t serial, uint64_t plan)
{
    return ((uint64_t)node_id << 48 | serial) ^ plan;
}

static Held *
read_held(SimHeard *heard, QReader *reader)
{
    g_autofree char *name = q_get_text(reader, 256);
    Generation generation = generation_get(reader);
    g_autofree char *key = g_strdup_printf("%s %lu.%lu", name, (unsigned long)generation.epoch,
                                           (unsigned long)generation.sequence);
    Held *held = g_hash_table_lookup(heard->held, key);

    if (held == NULL) {
        held = g_new0(Held, 1);
        held->row = g_strconcat(LEASE_ROW, name, NULL);
        held->generation = generation;
        g_hash_table_insert(heard->held, g_steal_pointer(&key), held);
    }
    return held;
}

static void
note_renewal(SimHeard *heard, const MessageHeader *header, QReader *reader)
{
    Held *held = read_held(heard, reader);
    uint64_t key = key_of(header->node_id, q_get_var(reader), 0);
    const Renewal *known = g_hash_table_lookup(heard->renewals, &key);

    if (known == NULL || known->held != held) { /* else it is sent again */
        Renewal *renewal = g_new0(Renewal, 1);
        renewal->held = held;
        g_hash_table_replace(heard->renewals, g_memdup2(&key, sizeof key), renewal);
    }
}

static void
note_query(SimHeard *heard, const MessageHeader *header, QReader *reader)
{
    uint64_t key = key_of(header->node_id, q_get_var(reader), header->plan.plan);

    g_hash_table_replace(heard->queries, g_memdup2(&key, sizeof key), read_held(heard, reader));
}

/* ------------------------------------------------------------------ 17 */

static Generation
generation_in(const char *row, GBytes *value)
{
    Records *records = records_new();
    LeaseRecord lease;

    records_set(records, row + strlen(RECORD_ROW), value);
    record_lease(records, row + strlen(LEASE_ROW), &lease);
    records_free(records);
    return lease.generation;
}

/* Values of rows never change, and they are shared by whoever holds them: each is read once. */
static Generation
generation_on_disk(const SimDisk *disk, SimHeard *heard, const char *row)
{
    GBytes *value = g_hash_table_lookup(disk->rows, row);

    if (value == NULL) {
        return (Generation){ 0 };
    }
    const Generation *known = g_hash_table_lookup(heard->grants, value);
    if (known == NULL) {
        Generation *read = g_new(Generation, 1);
        *read = generation_in(row, value);
        g_hash_table_insert(heard->grants, g_bytes_ref(value), read);
        known = read;
    }
    return *known;
}

static void
check_newest(SimNode *node, SimHeard *heard, const Held *held)
{
    Generation newest = generation_on_disk(&node->disk, heard, held->row);

    if (generation_compare(newest, held->generation) > 0) {
        sim_violate(node->world, 17, "%s heard %s at %lu.%lu, and its disk has %lu.%lu", node->name,
                    held->row + strlen(LEASE_ROW), (unsigned long)held->generation.epoch,
                    (unsigned long)held->generation.sequence, (unsigned long)newest.epoch,
                    (unsigned long)newest.sequence);
    }
}

static void
check_heard(SimNode *node, SimHeard *heard, QReader *reader)
{
    q_get_u64(reader); /* database */
    q_get_var(reader); /* configuration */
    for (uint64_t n = q_get_var(reader); n > 0 && !reader->failed; n--) {
        uint32_t holder = (uint32_t)q_get_var(reader);
        uint64_t key = key_of(holder, q_get_var(reader), 0);
        const Renewal *renewal = g_hash_table_lookup(heard->renewals, &key);
        if (renewal == NULL) {
            continue;
        }
        int64_t *heard_us = &renewal->held->heard_us[node->number];
        *heard_us = MAX(*heard_us, renewal->given_us[node->number]);
        if (!node->disk.poisoned) {
            check_newest(node, heard, renewal->held);
        }
    }
}

/* ------------------------------------------------------------------ 16 */

static void
check_vote(SimNode *node, const SimHeard *heard, const MessageHeader *header, QReader *reader)
{
    uint32_t taker = (uint32_t)q_get_var(reader);
    uint64_t key = key_of(taker, q_get_var(reader), header->plan.plan);
    const Held *held = g_hash_table_lookup(heard->queries, &key);

    q_get_u64(reader);  /* database */
    digest_get(reader); /* the order up to the query */
    if (q_get_u8(reader) != 1 || held == NULL || held->heard_us[node->number] == 0) {
        return;
    }
    int64_t since_us = node->world->now_us - held->heard_us[node->number];
    if (since_us < SIM_LAPSE_MIN_US) {
        sim_violate(node->world, 16, "%s gives %s away %.3f s after a renewal that it heard",
                    node->name, held->row + strlen(LEASE_ROW), since_us / (double)SIM_S);
    }
}

/* ------------------------------------------------------------------ messages */

static bool
open_one(const void *data, size_t length, uint32_t types, MessageHeader *header, QReader *reader)
{
    uint8_t type = length > 2 ? ((const uint8_t *)data)[2] : 0;
    uint64_t seal;

    return type < MESSAGE_TYPES && (types & 1u << type)
           && wire_open(reader, data, length, header, &seal);
}

void
sim_check_said(SimNode *node, SimHeard *heard, GBytes *message)
{
    const uint32_t types =
        1u << MESSAGE_RENEW | 1u << MESSAGE_HEARD | 1u << MESSAGE_QUERY | 1u << MESSAGE_VOTE;
    gsize length;
    const void *data = g_bytes_get_data(message, &length);
    MessageHeader header;
    QReader reader;

    if (!open_one(data, length, types, &header, &reader)) {
        return;
    }
    if (header.type == MESSAGE_RENEW) {
        note_renewal(heard, &header, &reader);
    } else if (header.type == MESSAGE_QUERY) {
        note_query(heard, &header, &reader);
    } else if (header.type == MESSAGE_VOTE) {
        check_vote(node, heard, &header, &reader);
    } else {
        check_heard(node, heard, &reader);
    }
}

void
sim_check_given(SimNode *node, SimHeard *heard, const void *data, size_t length)
{
    MessageHeader header;
    QReader reader;

    if (!open_one(data, length, 1u << MESSAGE_RENEW, &header, &reader)) {
        return;
    }
    size_t ignored;
    q_get_data(&reader, &ignored, LEASE_NAME_MAX); /* of which lease is known since it was said */
    generation_get(&reader);
    uint64_t key = key_of(header.node_id, q_get_var(&reader), 0);
    Renewal *renewal = g_hash_table_lookup(heard->renewals, &key);
    if (renewal != NULL) {
        renewal->given_us[node->number] = node->world->now_us;
    }
}
