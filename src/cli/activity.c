#include "cli/activity.h"
#include <stdio.h>
#include "activity/views/text.h"

int
cli_show_events(const CliCall *call, JsonNode *answer)
{
    g_autoptr(GTimeZone) zone = g_time_zone_new_local();
    g_autofree char *text = activity_events_text(json_node_get_object(answer), call->header, zone);
    g_autofree char *notes = activity_notes_text(json_node_get_object(answer), zone);

    fputs(text, stdout);
    fflush(stdout);
    fputs(notes, stderr);
    return 0;
}

int
cli_show_summary(const CliCall *call, JsonNode *answer)
{
    g_autoptr(GTimeZone) zone = g_time_zone_new_local();
    g_autofree char *text = activity_summary_text(json_node_get_object(answer), zone);

    fputs(text, stdout);
    return 0;
}
