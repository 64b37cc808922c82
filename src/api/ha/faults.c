#include "api/ha/faults.h"
#include "cfs/client/conditions.h"
#include "guest/node/paused.h"

void
ha_add_conditions(CfsClient *cfs, const char *node, JsonObject *row, JsonArray *notes)
{
    g_autoptr(GPtrArray) conditions = cfs_conditions_read(cfs, node);

    if (conditions->len > 0) {
        json_object_set_array_member(row, "conditions", node_conditions_json(conditions));
    }
    for (guint i = 0; notes != NULL && i < conditions->len; i++) {
        const NodeCondition *condition = conditions->pdata[i];

        /* A lasting property of the machine, not a fault: it stays in the field only. */
        if (condition->kind == NODE_NO_KVM) {
            continue;
        }
        const char *kind = node_condition_type(condition->kind)->name;
        g_autofree char *id = g_strdup_printf("condition:%s:%s:%s", node, kind, condition->subject);
        g_autofree char *text = g_strdup_printf("%s (%s): %s", node, kind, condition->text);
        JsonObject *note = q_json_with_string("id", id);

        json_object_set_string_member(note, "type", "condition");
        json_object_set_string_member(note, "node", node);
        json_object_set_string_member(note, "status", text);
        json_array_add_object_element(notes, note);
    }
}

char *
ha_add_pause(const GPtrArray *pauses, uint32_t vmid, JsonObject *row)
{
    const GuestPause *pause = guest_pauses_find(pauses, vmid);

    if (pause == NULL) {
        return NULL;
    }
    if (g_str_equal(pause->state, "running")) {
        return g_strdup_printf("VM %u: %s", vmid, pause->cause);
    }
    json_object_set_string_member(row, "qmpstatus", pause->state);
    json_object_set_string_member(row, "pause-cause", pause->cause);
    return g_strdup_printf("VM %u is paused: %s", vmid, pause->cause);
}
