#include "monitor/doctor_ports.h"
#include "cfs/client/conditions.h"
#include "guest/device/port_repair.h"

void
doctor_check_ports(Doctor *doctor)
{
    const NodeConditionType *type = node_condition_type(NODE_PORT);
    const char *node = cfs_client_node(doctor->cluster->cfs);
    g_autoptr(GPtrArray) found = guest_ports_conditions();
    g_autoptr(GPtrArray) published =
        found->len > 0 ? cfs_conditions_read(doctor->cluster->cfs, NULL) : NULL;

    for (guint i = 0; i < found->len; i++) {
        const NodeCondition *condition = found->pdata[i];

        if (node_conditions_find(published, NODE_PORT, condition->subject) == NULL) {
            JsonObject *row = finding_add(doctor, FAULT, type->name, type->remedy, "Node '%s': %s",
                                          node, condition->text);

            json_object_set_string_member(row, "node", node);
        }
    }
}
