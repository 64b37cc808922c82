#include "monitor/core/catalogue.h"
#include <string.h>
#include "base/disk_stall.h"

#define FAULT "fault"
#define WARNING "warning"
#define UNKNOWN "unknown"
#define INFO "info"

/* How long a finding lasts before its alert, where the manual states that. */
enum { NODE_DOWN_S = 20, STORAGE_LOST_S = 30, LINK_DOWN_S = 30, OUT_OF_SYNC_S = 60 };

const FindingRow finding_rows[FINDING_KINDS] = {
#define ROW(id, ...) [FINDING_##id] = { __VA_ARGS__ },
#include "monitor/core/catalogue_rows.h"
#undef ROW
};

const FindingRow *
finding_row_named(const char *name)
{
    for (const FindingRow *row = finding_rows; row < finding_rows + FINDING_KINDS; row++) {
        if (*row->name == *name && strcmp(row->name, name) == 0) {
            return row;
        }
    }
    return nullptr;
}

const FindingRow *
finding_row_of(JsonObject *finding)
{
    g_autofree char *name = g_strjoin("/", q_json_string(finding, "kind", ""),
                                      q_json_string(finding, "case", nullptr), nullptr);

    return finding_row_named(name);
}

bool
finding_has_flag(JsonObject *finding, FindingFlags flag)
{
    const FindingRow *row = finding_row_of(finding);

    return row != nullptr && (row->flags & flag) != 0;
}
