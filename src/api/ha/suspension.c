#include "api/ha/ha_priv.h"
#include "api/ha/methods.h"
#include "guest/qemu/frozen.h"
#include "ha/outage_risks.h"
#include "ha/suspend/self_fences.h"
#include "sys/clock.h"

/* What a node did when it lost its HA lease. Only that node knows, and it needs no quorum to tell.
 */

enum { RECENT_S = 24 * 3600, RECENT_MAX = 5 };

static JsonArray *
suspended_vms(void)
{
    g_autoptr(HaSuspensionNote) note = guest_frozen_note();
    JsonArray *list = json_array_new();

    for (guint i = 0; i < note->vms->len; i++) {
        const HaSuspended *vm = note->vms->pdata[i];
        g_autofree char *text = guest_frozen_text(ha_sid_vmid(vm->sid));

        if (text != NULL) {
            JsonObject *row = json_object_new();

            json_object_set_int_member(row, "vmid", ha_sid_vmid(vm->sid));
            json_object_set_int_member(row, "since", vm->since_s);
            json_object_set_boolean_member(row, "blocked", vm->block != HA_BLOCK_NONE);
            json_object_set_boolean_member(row, "resets", vm->block == HA_BLOCK_KERNEL);
            json_object_set_string_member(row, "text", text);
            json_array_add_object_element(list, row);
        }
    }
    return list;
}

/* ------------------------------------------------------------------ ha-manager status */

static void
add_row(JsonArray *rows, const char *type, const char *node, const char *text)
{
    JsonObject *row = json_object_new();
    g_autofree char *id = g_strdup_printf("%s:%u", type, json_array_get_length(rows));
    g_autofree char *status = g_strdup_printf("%s: %s", node, text);

    json_object_set_string_member(row, "id", id);
    json_object_set_string_member(row, "type", type);
    json_object_set_string_member(row, "node", node);
    json_object_set_string_member(row, "status", status);
    json_array_add_object_element(rows, row);
}

static void
add_recent_losses(JsonArray *rows, const char *node)
{
    static const char *const losses[] = { "local-end", "service-killed", "was-reset", NULL };
    g_autoptr(JsonArray) entries = ha_self_fences_read(HA_SELF_FENCES_FILE);
    guint shown = 0;

    for (guint i = json_array_get_length(entries); i-- > 0 && shown < RECENT_MAX;) {
        JsonObject *entry = json_array_get_object_element(entries, i);
        int64_t time_s = q_json_int(entry, "time", 0);
        g_autoptr(GDateTime) time = g_date_time_new_from_unix_local(time_s);

        if (time != NULL && q_clock_wall_s() - time_s < RECENT_S
            && g_strv_contains(losses, q_json_string(entry, "event", ""))) {
            g_autofree char *when = g_date_time_format(time, "%F %T");
            g_autofree char *text =
                g_strdup_printf("%s: %s", when, q_json_string(entry, "text", ""));

            add_row(rows, "self-fence", node, text);
            shown++;
        }
    }
}

void
ha_suspension_rows(const char *node, JsonArray *rows)
{
    g_autoptr(JsonArray) vms = suspended_vms();

    for (guint i = 0; i < json_array_get_length(vms); i++) {
        JsonObject *vm = json_array_get_object_element(vms, i);
        g_autofree char *text = g_strdup_printf("VM %d is %s", (int)q_json_int(vm, "vmid", 0),
                                                q_json_string(vm, "text", ""));

        add_row(rows, "suspended", node, text);
    }
    add_recent_losses(rows, node);
}

void
ha_outage_rows(CfsClient *cfs, const char *node, JsonArray *rows)
{
    g_autoptr(JsonArray) risks = outage_risks_read(cfs, node);

    for (guint i = 0; i < json_array_get_length(risks); i++) {
        JsonObject *risk = json_array_get_object_element(risks, i);
        g_autofree char *subject = g_strdup_printf("VM %d", (int)q_json_int(risk, "vmid", 0));
        g_autofree char *text = outage_risk_text(risk, subject);

        add_row(rows, "outage", node, text);
    }
}

void
ha_outage_explain(CfsClient *cfs, const char *sid, JsonObject *answer)
{
    const char *node = q_json_string(answer, "node", NULL);
    g_autoptr(JsonArray) risks = node != NULL ? outage_risks_read(cfs, node) : json_array_new();

    for (guint i = 0; i < json_array_get_length(risks); i++) {
        JsonObject *risk = json_array_get_object_element(risks, i);
        g_autofree char *text = outage_risk_text(risk, "this VM");

        if (q_json_int(risk, "vmid", 0) == ha_sid_vmid(sid)) {
            json_array_add_string_element(q_json_array(answer, "why"), text);
        }
    }
}

/* ------------------------------------------------------------------ the method */

typedef struct {
    char *node;
} SelfFencingArgs;

static const ApiParam params[] = {
    API_PARAM(SelfFencingArgs, node, API_NODE, .doc = "The node to ask."),
    { 0 },
};

static const ApiColumn columns[] = {
    { "suspended", API_ARRAY,
      .doc = "The VMs that are suspended now: vmid, since, blocked (its storage is), resets (the "
             "node does if the VM cannot be resumed), text." },
    { "risks", API_ARRAY,
      .doc =
          "The HA VMs that a network outage would kill: vmid, node, certain (false: only if QEMU "
          "does not finish its writes in time), reason." },
    { "events", API_ARRAY,
      .doc = "Suspensions, resumes, kills and resets, oldest first: time, boot, event, text." },
    { 0 },
};

static JsonNode *
run(ApiCall *call, const void *data, GError **error)
{
    JsonObject *answer = json_object_new();
    CfsClient *cfs = api_cfs(call, NULL);

    json_object_set_array_member(answer, "risks",
                                 cfs != NULL ? outage_risks_read(cfs, cfs_client_node(cfs))
                                             : json_array_new());
    json_object_set_array_member(answer, "suspended", suspended_vms());
    json_object_set_array_member(answer, "events", ha_self_fences_read(HA_SELF_FENCES_FILE));
    return q_json_node_object(answer);
}

const ApiMethod api_ha_self_fencing = {
    .verb = API_GET,
    .path = "/nodes/{node}/ha/self-fencing",
    .name = "ha_self_fencing",
    .doc = "Get the VMs that a node has suspended, and what it did each time it lost its HA lease.",
    .params = params,
    .returns = API_OBJECT,
    .columns = columns,
    .access = "and(perm(/, Sys.Audit), perm(/vms, VM.Audit))",
    .on_node = "node",
    .as_root = true,
    .run = run,
};
