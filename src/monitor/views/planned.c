#include "monitor/views/planned.h"
#include "notify/planned_work.h"

/* A link that is down to several peers is a fault of its own node. */
static bool
is_explained(GHashTable *work, JsonObject *finding)
{
    JsonArray *peers = q_json_array(finding, "nodes");
    const char *node = q_json_string(finding, "node", nullptr);
    const char *other = peers != nullptr && json_array_get_length(peers) == 1
                            ? q_json_string_at(peers, 0)
                            : q_json_string(finding, "target", nullptr);

    return planned_work_explains(work, node, other);
}

void
planned_mark(const Survey *survey)
{
    g_autoptr(GHashTable) work = nullptr;

    for (guint i = 0; i < json_array_get_length(survey->findings); i++) {
        JsonObject *finding = json_array_get_object_element(survey->findings, i);
        const FindingRow *row = finding_row_of(finding);

        if (row == nullptr || !row->alert.awaits_work || survey_is_reported(survey, finding)) {
            continue;
        }
        work = work ?: planned_work_read(survey->cfs);
        if (is_explained(work, finding)) {
            json_object_set_int_member(finding, "planned", 1);
        }
    }
}
