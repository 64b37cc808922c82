#include "cfs/host/relay.h"
#include <string.h>
#include "base/node_condition.h"
#include "cfs/core/update_priv.h"

enum {
    WAIT_MS = 12000, /* the other node gives up after 10 s, the client after 15 s */
    UPDATE_MAX_BYTES = 256 * 1024,
    WAITING_MAX = 256,
};

struct CfsRelay {
    CfsHost *host;
    CfsStatus *status;
    char *helper;       /* (nullable): kept while it is usable, so that updates stay in order */
    GPtrArray *waiting; /* Waiting */
    GPtrArray *served;  /* Served */
};

/* An update of this node. */
typedef struct {
    CfsRelay *relay;
    char *id;
    CfsOutcomeFunc done;
    gpointer data;
    guint timer;
    bool has_result;
    UpdateResult result;
} Waiting;

/* An update of another node. */
typedef struct {
    CfsRelay *relay; /* NULL: it was freed */
    char *id, *node;
} Served;

static JsonObject *
message_new(const char *kind, const char *id, const char *to)
{
    JsonObject *message = q_json_with_string(kind, id);

    json_object_set_string_member(message, "to", to);
    return message;
}

/* ------------------------------------------------------------------ the node that cannot write */

static bool
can_help(const CfsRelay *relay, const ReplicaVoter *voter)
{
    const char *text = cfs_status_value(relay->status, voter->node, NODE_CONDITIONS_KEY);
    g_autoptr(GPtrArray) conditions = node_conditions_new();

    node_conditions_parse(conditions, text);
    return voter->present && voter->installed && text != NULL
           && strcmp(voter->node, cfs_host_node(relay->host)) != 0
           && node_conditions_find(conditions, NODE_CANNOT_WRITE, NULL) == NULL;
}

bool
cfs_relay_is_possible(CfsRelay *relay)
{
    const Replica *replica = cfs_host_replica(relay->host);
    g_autoptr(GArray) voters = replica_voters(replica);
    const char *helper = NULL;

    for (guint i = 0; replica_follows(replica) && i < voters->len; i++) {
        const ReplicaVoter *voter = &g_array_index(voters, ReplicaVoter, i);

        if ((helper == NULL || g_strcmp0(voter->node, relay->helper) == 0)
            && can_help(relay, voter)) {
            helper = voter->node;
        }
    }
    if (helper != NULL) {
        g_free(relay->helper);
        relay->helper = g_strdup(helper);
    }
    return helper != NULL;
}

static void
finish(Waiting *waiting, const CfsOutcome *outcome)
{
    g_ptr_array_remove(waiting->relay->waiting, waiting);
    g_clear_handle_id(&waiting->timer, g_source_remove);
    waiting->done(outcome, waiting->data);
    g_free(waiting->id);
    g_free(waiting);
}

static gboolean
on_timeout(gpointer data)
{
    Waiting *waiting = data;

    waiting->timer = 0;
    finish(waiting, &(CfsOutcome){ .result.code = UPDATE_UNKNOWN, .timed_out = true });
    return G_SOURCE_REMOVE;
}

void
cfs_relay_update(CfsRelay *relay, Update *update, CfsOutcomeFunc done, gpointer data)
{
    g_autoptr(GBytes) encoded = update_encode(update);
    g_autoptr(GByteArray) body = g_byte_array_new();
    UpdateEnvelope envelope = { 0 };

    update_free(update);
    if (g_bytes_get_size(encoded) > UPDATE_MAX_BYTES || relay->waiting->len >= WAITING_MAX) {
        UpdateCode code = relay->waiting->len >= WAITING_MAX ? UPDATE_OVERLOADED : UPDATE_TOO_BIG;
        done(&(CfsOutcome){ .result.code = code }, data);
        return;
    }
    g_strlcpy(envelope.node, cfs_host_node(relay->host), sizeof envelope.node);
    g_strlcpy(envelope.boot, cfs_host_boot(relay->host), sizeof envelope.boot);
    envelope_encode(body, &envelope, encoded);

    Waiting *waiting = g_new0(Waiting, 1);
    *waiting =
        (Waiting){ .relay = relay, .id = g_uuid_string_random(), .done = done, .data = data };
    waiting->timer = g_timeout_add(WAIT_MS, on_timeout, waiting);
    g_ptr_array_add(relay->waiting, waiting);

    g_autofree char *text = g_base64_encode(body->data, body->len);
    JsonObject *message = message_new("commit", waiting->id, relay->helper);
    json_object_set_string_member(message, "update", text);
    cfs_status_send(relay->status, message);
}

void
cfs_relay_visible(CfsRelay *relay)
{
    uint64_t sequence = replica_quorum(cfs_host_replica(relay->host)).sequence;

    for (guint i = 0; i < relay->waiting->len;) {
        Waiting *waiting = relay->waiting->pdata[i];

        if (waiting->has_result && waiting->result.sequence <= sequence) {
            finish(waiting, &(CfsOutcome){ .result = waiting->result });
        } else {
            i++;
        }
    }
}

static void
take_result(CfsRelay *relay, const char *id, JsonObject *message)
{
    int64_t code = q_json_int(message, "code", UPDATE_UNKNOWN);

    for (guint i = 0; i < relay->waiting->len; i++) {
        Waiting *waiting = relay->waiting->pdata[i];

        if (strcmp(waiting->id, id) == 0) {
            waiting->has_result = true;
            waiting->result = (UpdateResult){
                .code = code >= 0 && code < UPDATE_CODES ? (UpdateCode)code : UPDATE_UNKNOWN,
                .which = (uint16_t)q_json_int(message, "which", 0),
                .sequence = (uint64_t)q_json_int(message, "sequence", 0),
            };
        }
    }
    cfs_relay_visible(relay);
}

/* ------------------------------------------------------------------ the node that commits */

static void
on_committed(const CfsOutcome *outcome, gpointer data)
{
    Served *served = data;

    if (served->relay != NULL) {
        JsonObject *message = message_new("committed", served->id, served->node);

        json_object_set_int_member(message, "code", outcome->result.code);
        json_object_set_int_member(message, "which", outcome->result.which);
        json_object_set_int_member(message, "sequence", (int64_t)outcome->result.sequence);
        cfs_status_send(served->relay->status, message);
        g_ptr_array_remove(served->relay->served, served);
    }
    g_free(served->id);
    g_free(served->node);
    g_free(served);
}

/* S35: the updates of a boot that is being powered off, or is recorded as off, are refused. */
static bool
is_fenced(const CfsRelay *relay, const UpdateEnvelope *envelope)
{
    g_autoptr(GArray) offs = replica_offs(cfs_host_replica(relay->host));

    for (guint i = 0; i < offs->len; i++) {
        const OffView *off = &g_array_index(offs, OffView, i);

        if (off->state != OFF_FAILED && strcmp(off->node, envelope->node) == 0
            && strcmp(off->boot, envelope->boot) == 0) {
            return true;
        }
    }
    return false;
}

static void
serve(CfsRelay *relay, const char *sender, const char *id, JsonObject *message)
{
    gsize length;
    guchar *bytes = g_base64_decode(q_json_string(message, "update", ""), &length);
    g_autoptr(GBytes) body = g_bytes_new_take(bytes, length);
    Served *served = g_new0(Served, 1);
    UpdateEnvelope envelope;

    *served = (Served){ relay, g_strdup(id), g_strdup(sender) };
    g_ptr_array_add(relay->served, served);
    if (!envelope_decode(body, &envelope)) {
        on_committed(&(CfsOutcome){ .result.code = UPDATE_BAD }, served);
    } else if (strcmp(envelope.node, sender) != 0 || is_fenced(relay, &envelope)) {
        update_free(envelope.update);
        on_committed(&(CfsOutcome){ .result.code = UPDATE_NO_QUORUM }, served);
    } else {
        cfs_host_update(relay->host, envelope.update, on_committed, served, NULL);
    }
}

/* ------------------------------------------------------------------ both */

void
cfs_relay_message(CfsRelay *relay, const char *sender, JsonObject *message)
{
    const char *request = q_json_string(message, "commit", NULL);
    const char *response = q_json_string(message, "committed", NULL);

    if (strcmp(q_json_string(message, "to", ""), cfs_host_node(relay->host)) != 0) {
        return;
    }
    if (request != NULL) {
        serve(relay, sender, request, message);
    } else if (response != NULL) {
        take_result(relay, response, message);
    }
}

CfsRelay *
cfs_relay_new(CfsHost *host, CfsStatus *status)
{
    CfsRelay *relay = g_new0(CfsRelay, 1);

    *relay = (CfsRelay){ host, status, NULL, g_ptr_array_new(), g_ptr_array_new() };
    return relay;
}

void
cfs_relay_free(CfsRelay *relay)
{
    if (relay == NULL) {
        return;
    }
    while (relay->waiting->len > 0) {
        finish(relay->waiting->pdata[0], &(CfsOutcome){ .result.code = UPDATE_UNKNOWN });
    }
    for (guint i = 0; i < relay->served->len; i++) {
        ((Served *)relay->served->pdata[i])->relay = NULL;
    }
    g_ptr_array_unref(relay->waiting);
    g_ptr_array_unref(relay->served);
    g_free(relay->helper);
    g_free(relay);
}
