#include "base/shared_record.h"

JsonObject *
shared_record_parse(const char *text, const char *required, bool *is_damaged)
{
    g_autoptr(JsonObject) record =
        text != NULL && *text != '\0' ? q_json_parse_object(text, -1, NULL) : NULL;
    bool is_intact = record != NULL && json_object_has_member(record, required);

    *is_damaged = text != NULL && !is_intact;
    return is_intact ? g_steal_pointer(&record) : json_object_new();
}
