#include "cli/preflight.h"
#include <stdio.h>
#include "monitor/core/finding.h"

int
cli_show_preflight(const CliCall *call, JsonNode *answer)
{
    JsonObject *report = json_node_get_object(answer);
    JsonArray *consequences = q_json_array(report, "consequences");

    for (guint i = 0; i < json_array_get_length(consequences); i++) {
        JsonObject *consequence = json_array_get_object_element(consequences, i);
        g_autofree char *line = finding_line(consequence);

        printf("%-8s %s\n", q_json_string(consequence, "severity", ""), line);
    }
    if (json_array_get_length(consequences) == 0) {
        puts("This stops no VM, and leaves none unprotected.");
    }
    return 0;
}
