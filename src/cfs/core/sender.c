#include <string.h>
#include "cfs/core/replica_priv.h"

/* Calls of this node's clients on their way into the order, and back (S14, S15). */

void
request_free(gpointer data)
{
    Request *request = data;

    g_clear_pointer(&request->update, g_bytes_unref);
    g_clear_pointer(&request->newer, g_bytes_unref);
    g_clear_pointer(&request->body, g_bytes_unref);
    g_free(request->take);
    g_free(request);
}

static void
answer(Replica *r, const Request *request, const UpdateResult *result)
{
    if (!request->internal && !request->abandoned)
        replica_answer(r, request->client, request->id, result);
}

static void
answer_code(Replica *r, Request *request, UpdateCode code)
{
    UpdateResult result = { .code = code };

    if (request->take != NULL && !request->abandoned)
        lease_take_done(r, request, &result);
    else
        answer(r, request, &result);
}

/* ------------------------------------------------------------------ forms of an update */

/* Only the members of the plan evaluate what is sent in it. An earlier release that joins later
 * cannot replay the log, and fetches the state instead. */
static bool
may_use_newer(const Replica *r, const Request *request)
{
    return cluster_version_plan_has(r, request->format);
}

static void
encode_forms(const Replica *r, Request *request, Update *update)
{
    const UpdateChange *first =
        update->changes->len > 0 ? &g_array_index(update->changes, UpdateChange, 0) : NULL;

    if (first != NULL && first->kind == CHANGE_CLUSTER_VERSION) {
        g_autoptr(Update) nothing = update_new();

        request->update = update_encode(nothing);
        request->newer = update_encode(update);
        request->format = (int)first->number;
        return;
    }
    update_use_diffs(update, r->visible->tree);
    request->update = update_encode(update);
}

/* ------------------------------------------------------------------ in */

Request *
sender_add(Replica *r, uint64_t client, uint64_t id, Update *update)
{
    Request *request = g_new0(Request, 1);

    request->client = client;
    request->id = id;
    encode_forms(r, request, update);
    update_free(update);
    g_queue_push_tail(&r->waiting, request);
    r->returned++;
    return request;
}

void
sender_internal(Replica *r, Update *update)
{
    sender_add(r, 0, 0, update)->internal = true;
}

void
sender_request(Replica *r, uint64_t client, uint64_t id, Update *update)
{
    if (r->quorum == QUORUM_NO) {
        update_free(update);
        replica_answer_code(r, client, id, UPDATE_NO_QUORUM);
    } else if (r->waiting.length >= REPLICA_WAITING_MAX) {
        update_free(update);
        replica_answer_code(r, client, id, UPDATE_OVERLOADED);
    } else {
        update_void_proofs(update);
        Request *request = sender_add(r, client, id, update);
        if (g_bytes_get_size(request->update) > UPDATE_BYTES_MAX - 1024) {
            g_queue_remove(&r->waiting, request);
            answer_code(r, request, UPDATE_TOO_BIG);
            request_free(request);
        }
    }
}

void
sender_cancel(Replica *r, uint64_t client, uint64_t id)
{
    for (GList *at = r->waiting.head; at != NULL; at = at->next) {
        Request *request = at->data;
        if (!request->internal && request->client == client && request->id == id) {
            g_queue_delete_link(&r->waiting, at);
            answer_code(r, request, UPDATE_CANCELLED);
            request_free(request);
            return;
        }
    }
    for (GList *at = r->flight.head; at != NULL; at = at->next) {
        Request *request = at->data;
        if (!request->internal && !request->abandoned && request->client == client
            && request->id == id) {
            answer_code(r, request, UPDATE_UNKNOWN);
            request->abandoned = true;
            return;
        }
    }
}

/* Nothing may change: who waits is told so, certainly and at once (S1). */
void
sender_refuse(Replica *r)
{
    Request *request;

    while ((request = g_queue_pop_head(&r->waiting)) != NULL) {
        answer_code(r, request, UPDATE_NO_QUORUM);
        request_free(request);
    }
    r->config_asked = false;
}

/* What was sent may still be accepted by others: unknown, said in bounded time (S14). */
void
sender_give_up(Replica *r)
{
    for (GList *at = r->flight.head; at != NULL; at = at->next) {
        Request *request = at->data;
        if (request->abandoned)
            continue;
        answer_code(r, request, UPDATE_UNKNOWN);
        request->abandoned = true;
    }
}

/* Is there anybody whom sender_give_up() would answer? */
bool
sender_asked(const Replica *r)
{
    for (GList *at = r->flight.head; at != NULL; at = at->next) {
        if (!((Request *)at->data)->abandoned)
            return true;
    }
    return false;
}

/* ------------------------------------------------------------------ out */

static void
put_part(GByteArray *message, const Request *request, uint32_t offset, size_t length)
{
    gsize total;
    const uint8_t *data = g_bytes_get_data(request->body, &total);

    q_put_var(message, request->number);
    q_put_var(message, request->query);
    q_put_var(message, offset);
    q_put_var(message, total);
    q_put_data(message, data + offset, length);
}

/* Small updates share a message, a large one takes several. */
static void
send_requests(Replica *r, GPtrArray *requests)
{
    GByteArray *message = NULL;
    guint start = 0;

    for (guint i = 0; i < requests->len; i++) {
        const Request *request = requests->pdata[i];
        size_t total = g_bytes_get_size(request->body), offset = request->from;
        do {
            size_t room = message == NULL
                              ? WIRE_PAYLOAD_MAX
                              : WIRE_PAYLOAD_MAX - MIN(message->len - start + 32, WIRE_PAYLOAD_MAX);
            if (message != NULL && room < MIN(total - offset, 4096)) {
                replica_multicast(r, message);
                message = NULL;
                continue;
            }
            if (message == NULL) {
                message = order_message(r);
                start = message->len;
                room = WIRE_PAYLOAD_MAX;
            }
            size_t length = MIN(total - offset, room);
            put_part(message, request, (uint32_t)offset, length);
            offset += length;
        } while (offset < total);
    }
    if (message != NULL)
        replica_multicast(r, message);
}

/* All of ours up to this number are answered: their results need not be kept. */
static uint64_t
settled(const Replica *r)
{
    return r->flight.length > 0 ? ((Request *)r->flight.head->data)->number - 1 : r->last_number;
}

static void
make_body(Replica *r, Request *request)
{
    UpdateEnvelope envelope = { .settled = settled(r), .time_s = r->now.wall_s };
    GByteArray *bytes = g_byte_array_sized_new(128);

    g_strlcpy(envelope.node, r->node, sizeof envelope.node);
    g_strlcpy(envelope.boot, r->boot, sizeof envelope.boot);
    if (request->abandoned) {
        /* Its caller was told that nobody knows; its number must be taken, its effect need not. */
        Update *nothing = update_new();
        g_autoptr(GBytes) encoded = update_encode(nothing);
        update_free(nothing);
        envelope_encode(bytes, &envelope, encoded);
        request->uses_newer = false;
    } else {
        request->uses_newer = request->newer != NULL && may_use_newer(r, request);
        envelope_encode(bytes, &envelope, request->uses_newer ? request->newer : request->update);
    }
    g_clear_pointer(&request->body, g_bytes_unref);
    request->body = g_byte_array_free_to_bytes(bytes);
}

static uint64_t
own_last(const State *state, const Replica *r)
{
    return record_last_of(state->records, r->node_id, r->incarnation);
}

/* After a new epoch, a gap or a long silence: what the order lacks goes again, and no more of it:
 * what is delivered and only waits to be confirmed would not be so any sooner. */
static void
collect_again(Replica *r, GPtrArray *requests)
{
    OrderReach reach = order_reach(r);

    for (GList *at = r->flight.head; at != NULL; at = at->next) {
        Request *request = at->data;
        if (request->number < reach.number)
            continue;
        request->from = request->number == reach.number ? reach.offset : 0;
        bool is_unreadable =
            request->uses_newer && !may_use_newer(r, request); /* since a new epoch */
        if (is_unreadable)
            request->from = 0;
        if (request->from == 0 && (request->abandoned || request->query != 0 || is_unreadable)) {
            /* A vote belongs to its view; the take is decided anew, without one. */
            request->query = 0;
            make_body(r, request);
        }
        if (request->from >= g_bytes_get_size(request->body)) {
            request->from = 0; /* of a longer body, which was given up since */
        }
        request->sent_ms = r->now.mono_ms;
        g_ptr_array_add(requests, request);
    }
    r->resend = false;
    r->resend_ms = r->now.mono_ms;
}

/* When to look for what the order lacks: not before our last message is back, which may say more.
 */
static int64_t
missing_ms(const Replica *r)
{
    const Request *first = g_queue_peek_head((GQueue *)&r->flight);
    int64_t due = INT64_MAX;

    if (first != NULL && r->resend)
        due = r->now.mono_ms;
    else if (first != NULL && first->number > own_last(r->accepted, r))
        due = MAX(first->sent_ms, r->resend_ms) + RESEND_MS;
    return order_under_way(r) ? MAX(due, r->plan->sent_ms + UNDER_WAY_MS) : due;
}

/*
 * A message costs all nodes a turn of the ring, and a write their disks a sync, whatever they
 * carry. So updates go in rounds. Callers that were answered together come again together, and the
 * others wait for them; a node that hears another's updates sends its own along; and who comes
 * later waits until the disk has that round. One caller alone never waits.
 */
static int64_t
gathered_ms(const Replica *r)
{
    const Request *last = g_queue_peek_tail((GQueue *)&r->flight);

    if (order_under_way(r) || last != NULL)
        return MAX(r->plan->sent_ms, last != NULL ? last->sent_ms : 0) + UNDER_WAY_MS;
    if (!g_queue_is_empty(&r->plan->items))
        return 0;
    if (r->token != 0)
        return r->writing_ms + UNDER_WAY_MS;
    return r->returned < r->answered ? r->gather_ms : 0;
}

void
sender_idle(Replica *r)
{
    sender_settle(r);
    if (!replica_is_ready(r) || r->quorum != QUORUM_YES)
        return;
    if (r->flight.length == 0)
        r->resend = false;
    if (r->flight.length == 0 && r->waiting.length == 0)
        return;
    g_autoptr(GPtrArray) requests = g_ptr_array_new();
    if (missing_ms(r) <= r->now.mono_ms)
        collect_again(r, requests);
    bool gathered = gathered_ms(r) <= r->now.mono_ms;
    while (gathered && r->flight.length < REPLICA_IN_FLIGHT_MAX && r->waiting.length > 0) {
        Request *request = g_queue_pop_head(&r->waiting);
        request->stage = REQUEST_FLIGHT;
        request->sent_ms = r->now.mono_ms;
        make_body(r, request);
        request->number = ++r->last_number;
        g_queue_push_tail(&r->flight, request);
        g_ptr_array_add(requests, request);
    }
    if (requests->len > 0)
        r->answered = r->returned = 0;
    send_requests(r, requests);
}

int64_t
sender_wake(const Replica *r)
{
    if (!replica_is_ready(r) || r->quorum != QUORUM_YES)
        return INT64_MAX;
    /* Once all is accepted, only messages and disks bring it further, and no time does. */
    int64_t wake = missing_ms(r);
    if (r->waiting.length > 0 && r->flight.length < REPLICA_IN_FLIGHT_MAX)
        wake = MIN(wake, gathered_ms(r));
    return wake;
}

bool
sender_send_unanswered(Replica *r, Update *update)
{
    enum { UNSETTLED_MAX = 64 };

    if (r->flight.length >= UNSETTLED_MAX) {
        update_free(update);
        return false;
    }
    g_autoptr(GPtrArray) requests = g_ptr_array_new();
    Request *request = sender_add(r, 0, 0, update);
    g_queue_pop_tail(&r->waiting);
    request->stage = REQUEST_FLIGHT;
    request->sent_ms = r->now.mono_ms;
    make_body(r, request);
    request->number = ++r->last_number;
    request->abandoned = true;
    g_queue_push_tail(&r->flight, request);
    g_ptr_array_add(requests, request);
    send_requests(r, requests);
    return true;
}

/* ------------------------------------------------------------------ back */

static bool
own_disk_has(const Replica *r, uint64_t sequence)
{
    return epoch_equal(r->durable.installed, r->installed) && r->durable.sequence >= sequence;
}

static bool
find_result(const SenderRecord *sender, uint64_t number, UpdateResult *result)
{
    uint64_t first = sender->last - sender->n_results + 1;

    if (number < first || number > sender->last)
        return false;
    const SenderResult *found = &sender->results[number - first];
    *result =
        (UpdateResult){ .code = found->code, .which = found->which, .sequence = found->sequence };
    return true;
}

/* Answers are given from committed state alone, so that they hold whatever happens next (S14). */
void
sender_settle(Replica *r)
{
    SenderRecord sender;

    if (r->flight.length == 0
        || ((Request *)r->flight.head->data)->number > own_last(r->visible, r))
        return;
    record_sender(r->visible->records, r->node_id, &sender);
    while (r->flight.length > 0) {
        Request *request = r->flight.head->data;
        UpdateResult result;
        if (request->number > sender.last)
            return;
        if (!find_result(&sender, request->number, &result))
            result = (UpdateResult){ .code = UPDATE_UNKNOWN };
        else if (!request->abandoned && !own_disk_has(r, result.sequence))
            return; /* S12: a majority, oneself among them */
        g_queue_pop_head(&r->flight);
        if (r->answered == 0)
            r->returned = 0;
        r->answered += !request->internal && !request->abandoned;
        r->gather_ms = r->now.mono_ms
                       + CLAMP(GATHER_ROUNDS * (r->now.mono_ms - request->sent_ms), GATHER_MIN_MS,
                               GATHER_MAX_MS);
        if (request->take != NULL && !request->abandoned)
            lease_take_done(r, request, &result);
        else
            answer(r, request, &result);
        if (request->internal)
            r->config_asked = false;
        request_free(request);
    }
}
