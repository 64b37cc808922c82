#include "history/core/exchange.h"

enum {
    BUCKETS = 1024,
    MESSAGE_BYTES = 32 * 1024, /* small, because leases share Corosync's ring */
    WANTED_MAX = 4096,
    QUIET_MS = 1000, /* the digest is sent after this time without a change, */
    BUSY_MS = 30000, /* or after this time with changes */
    RESPONSE_MS = 2000,
    TRIES = 5,
};

typedef enum {
    MESSAGE_HELLO, /* a digest that asks for those of the others */
    MESSAGE_DIGEST,
    MESSAGE_AUTHORS,  /* versions */
    MESSAGE_LIST,     /* the first bucket of interest, and the digests of all */
    MESSAGE_VERSIONS, /* the next bucket, and versions */
    MESSAGE_GET,      /* the offset in the first content; keys and numbers */
    MESSAGE_CONTENTS, /* data for the first of those; empty if it has expired */
} MessageKind;

typedef struct {
    uint32_t node_id;
    uint64_t digest;
} Peer;

struct HistoryExchange {
    HistoryLog *log;
    uint64_t lineage;
    uint32_t node_id;
    HistorySendFunc send;
    gpointer data;

    uint64_t buckets[BUCKETS], digest;
    uint64_t digest_serial, seen_serial; /* of the log */
    int64_t quiet_ms, busy_ms;           /* INT64_MAX: the digest has been sent */
    bool owes_hello, owes_digest;
    GByteArray *authors; /* (nullable): a message that is not sent yet */
    GPtrArray *early;    /* HistoryVersion: announced, but not observed here yet */

    GArray *peers;   /* Peer: to be compared with */
    uint32_t source; /* the node that is being fetched from; 0: none */
    uint64_t next_bucket;
    GQueue wanted;       /* HistoryVersion without content */
    GByteArray *partial; /* of the first of them */
    uint64_t request;    /* identifies the open request */
    int tries;
    int64_t retry_ms;
};

HistoryExchange *
history_exchange_new(HistoryLog *log, uint64_t lineage, uint32_t node_id, HistorySendFunc send,
                     gpointer data)
{
    HistoryExchange *exchange = g_new(HistoryExchange, 1);

    *exchange = (HistoryExchange){
        .log = log,
        .lineage = lineage,
        .node_id = node_id,
        .send = send,
        .data = data,
        .quiet_ms = INT64_MAX,
        .busy_ms = INT64_MAX,
        .owes_hello = true,
        .early = g_ptr_array_new_with_free_func((GDestroyNotify)history_version_free),
        .peers = g_array_new(FALSE, FALSE, sizeof(Peer)),
        .partial = g_byte_array_new(),
    };
    return exchange;
}

static void
stop_fetching(HistoryExchange *exchange)
{
    exchange->source = 0;
    exchange->next_bucket = 0;
    exchange->tries = 0;
    exchange->request++;
    g_queue_clear_full(&exchange->wanted, (GDestroyNotify)history_version_free);
    g_byte_array_set_size(exchange->partial, 0);
}

void
history_exchange_free(HistoryExchange *exchange)
{
    stop_fetching(exchange);
    g_clear_pointer(&exchange->authors, g_byte_array_unref);
    g_ptr_array_unref(exchange->early);
    g_array_unref(exchange->peers);
    g_byte_array_unref(exchange->partial);
    g_free(exchange);
}

void
history_exchange_restart(HistoryExchange *exchange)
{
    stop_fetching(exchange);
    g_array_set_size(exchange->peers, 0);
    exchange->owes_hello = true;
}

bool
history_exchange_is_fetching(const HistoryExchange *exchange)
{
    return exchange->source != 0;
}

/* @to: 0 for all nodes */
static GByteArray *
message_new(const HistoryExchange *exchange, MessageKind kind, uint32_t to, uint64_t request)
{
    GByteArray *message = g_byte_array_new();

    q_put_u8(message, kind);
    q_put_u64(message, exchange->lineage);
    q_put_var(message, to);
    q_put_var(message, request);
    return message;
}

static void
send_message(const HistoryExchange *exchange, GByteArray *message)
{
    exchange->send(g_byte_array_free_to_bytes(message), exchange->data);
}

static guint
bucket_of(const HistoryVersion *version)
{
    return (guint)((version->number * 0x9e3779b97f4a7c15U) >> 32) % BUCKETS;
}

static uint64_t
update_digests(HistoryExchange *exchange)
{
    if (exchange->digest_serial != exchange->log->serial) {
        g_autoptr(GPtrArray) all = history_log_versions(exchange->log);

        exchange->digest_serial = exchange->log->serial;
        exchange->digest = 0;
        memset(exchange->buckets, 0, sizeof exchange->buckets);
        for (guint i = 0; i < all->len; i++) {
            exchange->buckets[bucket_of(all->pdata[i])] += history_version_digest(all->pdata[i]);
            exchange->digest += history_version_digest(all->pdata[i]);
        }
    }
    return exchange->digest;
}

static bool
has_more(const QReader *reader)
{
    return !reader->failed && reader->offset < reader->length;
}

/* ------------------------------------------------------------------ serving */

static void
serve_list(HistoryExchange *exchange, QReader *reader, GByteArray *response)
{
    g_autoptr(GPtrArray) all = history_log_versions(exchange->log);
    g_autoptr(GByteArray) versions = g_byte_array_new();
    uint64_t bucket = q_get_var(reader);

    update_digests(exchange);
    for (; bucket < BUCKETS && versions->len < MESSAGE_BYTES; bucket++) {
        bool differs = q_get_var(reader) != exchange->buckets[bucket];

        for (guint i = 0; differs && i < all->len; i++) {
            if (bucket_of(all->pdata[i]) == bucket) {
                history_version_encode(all->pdata[i], versions);
            }
        }
    }
    q_put_var(response, bucket);
    g_byte_array_append(response, versions->data, versions->len);
    send_message(exchange, response);
}

static void
serve_get(const HistoryExchange *exchange, QReader *reader, GByteArray *response)
{
    for (uint64_t offset = q_get_var(reader); has_more(reader) && response->len < MESSAGE_BYTES;
         offset = 0) {
        g_autofree char *key = q_get_text(reader, HISTORY_TEXT_MAX);
        const HistoryVersion *version = history_log_find(exchange->log, key, q_get_var(reader));
        g_autoptr(GBytes) content = NULL;

        history_log_stored(exchange->log, version, &content, NULL);
        if (content == NULL || offset >= g_bytes_get_size(content)) {
            q_put_data(response, "", 0);
        } else {
            q_put_data(response, (const char *)g_bytes_get_data(content, NULL) + offset,
                       MIN(g_bytes_get_size(content) - offset, MESSAGE_BYTES));
        }
    }
    send_message(exchange, response);
}

/* ------------------------------------------------------------------ fetching */

static void
take_versions(HistoryExchange *exchange, QReader *reader, bool requested)
{
    while (has_more(reader)) {
        HistoryVersion *version = history_version_decode(reader);

        if (version == NULL) {
            return;
        }
        if (!history_log_needs_content(exchange->log, version)) {
            history_log_add(exchange->log, version);
        } else if (requested) {
            g_queue_push_tail(&exchange->wanted, version);
        } else if (exchange->early->len < WANTED_MAX) {
            g_ptr_array_add(exchange->early, version);
        } else {
            history_version_free(version);
        }
    }
}

static void
take_contents(HistoryExchange *exchange, QReader *reader)
{
    while (has_more(reader) && exchange->wanted.length > 0) {
        size_t length;
        const void *data = q_get_data(reader, &length, MESSAGE_BYTES);
        const HistoryVersion *first = g_queue_peek_head(&exchange->wanted);

        g_byte_array_append(exchange->partial, data, (guint)length);
        if (length > 0 && exchange->partial->len < first->size_bytes) {
            return;
        }
        g_autoptr(HistoryVersion) version = g_queue_pop_head(&exchange->wanted);
        version->content = g_bytes_new(exchange->partial->data, exchange->partial->len);
        g_byte_array_set_size(exchange->partial, 0);
        if (history_version_has_content(version, version->content)) {
            history_log_add(exchange->log, g_steal_pointer(&version));
        }
    }
}

static void
take_digest(HistoryExchange *exchange, Peer peer)
{
    for (guint i = 0; i < exchange->peers->len; i++) {
        if (g_array_index(exchange->peers, Peer, i).node_id == peer.node_id) {
            g_array_index(exchange->peers, Peer, i) = peer;
            return;
        }
    }
    g_array_append_val(exchange->peers, peer);
}

void
history_exchange_receive(HistoryExchange *exchange, uint32_t sender, GBytes *message)
{
    QReader reader;

    q_reader_init_bytes(&reader, message);
    uint8_t kind = q_get_u8(&reader);
    uint64_t lineage = q_get_u64(&reader), to = q_get_var(&reader), request = q_get_var(&reader);
    if (reader.failed || lineage != exchange->lineage || (to != 0 && to != exchange->node_id)) {
        return;
    }
    if (kind == MESSAGE_HELLO || kind == MESSAGE_DIGEST) {
        exchange->owes_digest |= kind == MESSAGE_HELLO;
        take_digest(exchange, (Peer){ sender, q_get_u64(&reader) });
    } else if (kind == MESSAGE_AUTHORS) {
        take_versions(exchange, &reader, false);
    } else if (kind == MESSAGE_LIST) {
        serve_list(exchange, &reader, message_new(exchange, MESSAGE_VERSIONS, sender, request));
    } else if (kind == MESSAGE_GET) {
        serve_get(exchange, &reader, message_new(exchange, MESSAGE_CONTENTS, sender, request));
    } else if (sender == exchange->source && request == exchange->request) {
        exchange->request++;
        exchange->tries = 0;
        if (kind == MESSAGE_VERSIONS) {
            exchange->next_bucket = q_get_var(&reader);
            take_versions(exchange, &reader, true);
        } else {
            take_contents(exchange, &reader);
        }
    }
}

static void
send_request(HistoryExchange *exchange)
{
    MessageKind kind = exchange->wanted.length > 0 ? MESSAGE_GET : MESSAGE_LIST;
    GByteArray *request = message_new(exchange, kind, exchange->source, exchange->request);
    size_t bytes = 0;

    if (kind == MESSAGE_LIST) {
        update_digests(exchange);
        q_put_var(request, exchange->next_bucket);
        for (uint64_t bucket = exchange->next_bucket; bucket < BUCKETS; bucket++) {
            q_put_var(request, exchange->buckets[bucket]);
        }
    } else {
        q_put_var(request, exchange->partial->len);
    }
    for (const GList *at = exchange->wanted.head; at != NULL && bytes < MESSAGE_BYTES;
         at = at->next) {
        const HistoryVersion *version = at->data;

        q_put_text(request, version->key);
        q_put_var(request, version->number);
        bytes += version->size_bytes;
    }
    send_message(exchange, request);
}

static void
fetch(HistoryExchange *exchange, int64_t now_ms)
{
    if (exchange->tries > 0 && now_ms < exchange->retry_ms) {
        return;
    }
    if (exchange->tries == TRIES
        || (exchange->next_bucket >= BUCKETS && exchange->wanted.length == 0)) {
        exchange->owes_hello |= exchange->tries == TRIES; /* that node replies when it recovers */
        stop_fetching(exchange);
    }
    while (exchange->source == 0 && exchange->peers->len > 0) {
        Peer peer = g_array_index(exchange->peers, Peer, 0);

        g_array_remove_index(exchange->peers, 0);
        exchange->source = peer.digest != update_digests(exchange) ? peer.node_id : 0;
    }
    if (exchange->source != 0) {
        exchange->tries++;
        exchange->retry_ms = now_ms + RESPONSE_MS;
        send_request(exchange);
    }
}

/* ------------------------------------------------------------------ announcing */

void
history_exchange_announce(HistoryExchange *exchange, const HistoryVersion *version)
{
    if (exchange->authors == NULL) {
        exchange->authors = message_new(exchange, MESSAGE_AUTHORS, 0, 0);
    }
    history_version_encode(version, exchange->authors);
    if (exchange->authors->len >= MESSAGE_BYTES) {
        send_message(exchange, g_steal_pointer(&exchange->authors));
    }
}

int64_t
history_exchange_step(HistoryExchange *exchange, int64_t now_ms)
{
    if (exchange->authors != NULL) {
        send_message(exchange, g_steal_pointer(&exchange->authors));
    }
    for (guint i = exchange->early->len; i-- > 0;) {
        if (!history_log_needs_content(exchange->log, exchange->early->pdata[i])) {
            history_log_add(exchange->log, g_ptr_array_steal_index_fast(exchange->early, i));
        }
    }
    fetch(exchange, now_ms);
    if (exchange->seen_serial != exchange->log->serial) {
        exchange->seen_serial = exchange->log->serial;
        exchange->quiet_ms = now_ms + QUIET_MS;
        exchange->busy_ms = MIN(exchange->busy_ms, now_ms + BUSY_MS);
    }
    if (exchange->owes_hello || exchange->owes_digest || now_ms >= exchange->quiet_ms
        || now_ms >= exchange->busy_ms) {
        GByteArray *message =
            message_new(exchange, exchange->owes_hello ? MESSAGE_HELLO : MESSAGE_DIGEST, 0, 0);

        q_put_u64(message, update_digests(exchange));
        send_message(exchange, message);
        exchange->owes_hello = exchange->owes_digest = false;
        exchange->quiet_ms = exchange->busy_ms = INT64_MAX;
    }
    int64_t due_ms = MIN(exchange->quiet_ms, exchange->busy_ms);
    return exchange->source != 0 ? MIN(due_ms, exchange->retry_ms) : due_ms;
}
