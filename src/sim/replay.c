#include "sim/replay.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "ha/core/insight/decision.h"
#include "sim/usage.h"

typedef struct {
    int64_t wanted; /* 0: all, none is printed */
    JsonObject *rows;
    int same, differ;
    bool found;
} Replayed;

static bool
replay_line(Replayed *replayed, const char *text)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *decided = NULL;
    g_autoptr(JsonObject) line = q_json_parse_object(text, -1, &error);

    if (line == NULL || !ha_decision_apply(replayed->rows, line, &error)) {
        fprintf(stderr, "%s\n", error->message);
        return false;
    }
    int64_t n = q_json_int(line, "n", 0);
    if (replayed->wanted != 0 && n != replayed->wanted)
        return true;
    replayed->found = true;
    if (ha_decision_replay(replayed->rows, line, &decided, &error)) {
        replayed->same++;
        if (replayed->wanted != 0)
            printf("%s\n", decided);
        return true;
    }
    replayed->differ++;
    printf("decision %" G_GINT64_FORMAT " differs: %s\n", n, error->message);
    return true;
}

static int
replay_file(Replayed *replayed, const char *path)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *text = NULL;

    if (!g_file_get_contents(path, &text, NULL, &error)) {
        fprintf(stderr, "%s\n", error->message);
        return 1;
    }
    /* A line without its end was being written when the record was copied, or the power went. */
    char *line = text;
    for (char *end = strchr(line, '\n'); end != NULL; end = strchr(line, '\n')) {
        *end = '\0';
        if (*line != '\0' && !replay_line(replayed, line))
            return 1;
        line = end + 1;
    }
    if (!replayed->found) {
        fprintf(stderr, "%s: no such decision\n", path);
        return 1;
    }
    printf("%d the same, to the byte; %d differ\n", replayed->same, replayed->differ);
    return replayed->differ > 0;
}

int
replay_main(int argc, char **argv)
{
    if (argc < 2 || argc > 3)
        return SIM_WRONG_USAGE;
    Replayed replayed = { .rows = json_object_new() };
    if (argc == 3)
        replayed.wanted = g_ascii_strtoll(argv[2], NULL, 10);
    int status = replay_file(&replayed, argv[1]);
    json_object_unref(replayed.rows);
    return status;
}
