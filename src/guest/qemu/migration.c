#include "guest/qemu/migration.h"

bool
migrate_set_capabilities(Qmp *qmp, const char *const *names, bool on, GError **error)
{
    JsonObject *arguments = json_object_new();
    JsonArray *rows = json_array_new();

    for (int i = 0; names[i] != NULL; i++) {
        JsonObject *row = json_object_new();
        json_object_set_string_member(row, "capability", names[i]);
        json_object_set_boolean_member(row, "state", on);
        json_array_add_object_element(rows, row);
    }
    json_object_set_array_member(arguments, "capabilities", rows);
    return qmp_do(qmp, "migrate-set-capabilities", arguments, QMP_COMMAND_MS, error);
}

bool
migrate_query(Qmp *qmp, MigrationProgress *progress, GError **error)
{
    g_autoptr(JsonNode) answer = qmp_command(qmp, "query-migrate", NULL, QMP_COMMAND_MS, error);

    if (answer == NULL) {
        return false;
    }
    if (!JSON_NODE_HOLDS_OBJECT(answer)) {
        return q_set_error(error, Q_ERROR_IO, "query-migrate: unexpected response");
    }
    migration_progress_read(json_node_get_object(answer), progress);
    return true;
}
