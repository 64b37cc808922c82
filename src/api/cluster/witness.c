#include "api/cluster/config_priv.h"

static const ApiParam setup_params[] = {
    API_PARAM(ClusterWitnessSetup, token, API_STRING, .secret = true,
              .doc = "What 'quorate-witnessd setup ADDRESS' printed on the third host: "
                     "ADDRESS#FINGERPRINT#SECRET."),
    API_PARAM(ClusterWitnessSetup, force, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "Allow an odd number of votes, and replace an existing witness."),
    { 0 },
};

static JsonNode *
setup_run(ApiCall *call, const void *data, GError **error)
{
    return cluster_witness_setup(api_ops(call), data, error) ? q_json_node_null() : NULL;
}

const ApiMethod api_pvecm_qdevice_setup = {
    .name = "pvecm_qdevice_setup",
    .doc = "Set up a witness on a third host, which grants quorum to one half of an evenly split "
           "cluster.",
    .params = setup_params,
    .returns = API_NULL,
    .access = "root",
    .needs_quorum = true,
    .run = setup_run,
};

static JsonNode *
remove_run(ApiCall *call, const void *data, GError **error)
{
    return cluster_witness_remove(api_ops(call), error) ? q_json_node_null() : NULL;
}

const ApiMethod api_pvecm_qdevice_remove = {
    .name = "pvecm_qdevice_remove",
    .doc = "Remove the witness. Half of the votes can then no longer have quorum.",
    .returns = API_NULL,
    .access = "root",
    .needs_quorum = true,
    .run = remove_run,
};

static JsonNode *
qdevice_run(ApiCall *call, const void *args, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    bool connected;

    if (cfs == NULL)
        return NULL;
    JsonObject *answer = json_object_new();
    g_autofree char *address = cluster_witness_address(cfs, call->node, &connected);
    if (address == NULL)
        return q_json_node_object(answer);
    json_object_set_string_member(answer, "Model", "Register");
    json_object_set_string_member(answer, "Algorithm", "Compare and set");
    json_object_set_string_member(answer, "QNetd host", address);
    json_object_set_string_member(answer, "Tie-breaker", "First half that knows the newest state");
    json_object_set_string_member(answer, "State", connected ? "Connected" : "Disconnected");
    return q_json_node_object(answer);
}

static const ApiColumn qdevice_columns[] = {
    { "Model", API_STRING, .optional = true, .doc = "\"Register\"." },
    { "Algorithm", API_STRING, .optional = true, .doc = "Algorithm of the witness." },
    { "QNetd host", API_STRING, .optional = true, .doc = "Address of the witness." },
    { "Tie-breaker", API_STRING, .optional = true, .doc = "Tie-breaking rule." },
    { "State", API_STRING, .optional = true, .doc = "\"Connected\" or \"Disconnected\"." },
    { 0 },
};

const ApiMethod api_cluster_config_qdevice = {
    .verb = API_GET,
    .path = "/cluster/config/qdevice",
    .doc = "The witness of the cluster; empty if there is none.",
    .returns = API_OBJECT,
    .columns = qdevice_columns,
    .access = "perm(/, Sys.Audit)",
    .as_root = true,
    .run = qdevice_run,
};

const ApiMethod api_cluster_config_qdevice_setup = {
    .verb = API_POST,
    .path = "/cluster/config/qdevice",
    .doc = "Set up a witness, as 'pvecm qdevice setup' does.",
    .params = setup_params,
    .returns = API_UPID,
    .task = "witnesssetup",
    .access = "root",
    .as_root = true,
    .needs_quorum = true,
    .run = setup_run,
};

const ApiMethod api_cluster_config_qdevice_remove = {
    .verb = API_DELETE,
    .path = "/cluster/config/qdevice",
    .doc = "Remove the witness, as 'pvecm qdevice remove' does.",
    .returns = API_UPID,
    .task = "witnessremove",
    .access = "root",
    .as_root = true,
    .needs_quorum = true,
    .run = remove_run,
};
