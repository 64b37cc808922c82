#include "cfs/daemon/ops_priv.h"
#include "cfs/host/host_priv.h"
#include "sys/log.h"
#include "witness/client.h"

/* Even splits and forced recovery on the control socket (S3, S5). */

enum { LOST_MAX = 32 };

JsonObject *
cfs_witness_json(const Replica *replica)
{
    ReplicaWitness witness = replica_witness(replica);
    JsonObject *object = json_object_new();
    g_autofree char *id = witness_hex(witness.id);

    json_object_set_string_member(object, "cluster", replica_cluster_id(replica));
    json_object_set_string_member(object, "register", id);
    json_object_set_boolean_member(object, "in_force", witness.in_force);
    json_object_set_boolean_member(object, "decides", witness.decides);
    json_object_set_int_member(object, "epoch", (gint64)witness.epoch);
    json_object_set_string_member(object, "why", witness.text);
    return object;
}

/* {"lost":["node2",…]}: done at once, if nothing speaks against it; the epoch of the new lineage
 * opens soon after. */
void
cfs_op_recover(CfsRequest *request, gpointer data)
{
    CfsDaemon *daemon = data;
    JsonArray *names = q_json_array(cfs_request_arguments(request), "lost");
    g_autoptr(GPtrArray) lost = g_ptr_array_new();

    for (guint i = 0; names != NULL && i < json_array_get_length(names) && i < LOST_MAX; i++) {
        JsonNode *node = json_array_get_element(names, i);
        const char *name = JSON_NODE_HOLDS_VALUE(node) ? json_node_get_string(node) : NULL;
        if (name != NULL) {
            g_ptr_array_add(lost, (gpointer)name);
        }
    }
    g_ptr_array_add(lost, NULL);
    const char *const *list = (const char *const *)lost->pdata;
    g_autofree char *refusal = replica_recover_refusal(cfs_host_replica(daemon->host), list);
    if (refusal != NULL) {
        cfs_request_refuse(request,
                           g_error_new(Q_ERROR, Q_ERROR_BUSY, "recovery refused: %s", refusal));
        return;
    }
    g_autofree char *text = g_strjoinv(", ", (char **)lost->pdata);
    q_warn("forced recovery: starting a new lineage; declared permanently lost: %s", text);
    cfs_host_feed(daemon->host,
                  &(ReplicaInput){ .kind = REPLICA_RECOVER, .recover = { .lost = list } });
    cfs_request_ok(request, json_object_new());
}
