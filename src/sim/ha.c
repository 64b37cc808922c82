#include "sim/ha.h"
#include <stdio.h>
#include <string.h>
#include "base/sorted.h"
#include "sim/outcome.h"
#include "sim/plan.h"
#include "sim/rules_check.h"
#include "sim/story.h"
#include "sim/usage.h"

/* "ok NAME", or "not ok NAME" and why. */
static bool
tell_result(const char *name, const char *why)
{
    printf("%s %s\n", why == NULL ? "ok" : "not ok", name);
    if (why != NULL)
        printf("%s\n", why);
    return why == NULL;
}

static bool
check_story(const char *path)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(Story) story = story_read(path, &error);

    if (story == NULL)
        return tell_result(path, error->message);
    g_autoptr(GPtrArray) events = story_run(story, &error);
    g_autofree char *why = events != NULL ? story_compare(story, events) : g_strdup(error->message);
    return tell_result(story->name, why);
}

static bool
check_rules(const char *path)
{
    g_autofree char *name = NULL;
    g_autofree char *why = rules_check(path, &name);

    return tell_result(name, why);
}

static bool
check_fence(const char *path)
{
    g_autofree char *name = NULL;
    g_autofree char *why = fence_check(path, &name);

    return tell_result(name, why);
}

static int
check_all(int count, char **paths, bool (*check)(const char *path))
{
    int failed = 0;

    for (int i = 0; i < count; i++)
        failed += !check(paths[i]);
    printf("%d passed, %d failed\n", count - failed, failed);
    return failed > 0;
}

static void
print_events(const Story *story, GPtrArray *events)
{
    for (guint i = 0; i < events->len; i++)
        printf("%s\n", (char *)events->pdata[i]);
}

static void
print_outcome(const Story *story, GPtrArray *events)
{
    g_autoptr(GHashTable) facts = outcome_of_events(story, events);
    g_autoptr(GPtrArray) keys = q_sorted_keys(facts);
    g_autoptr(JsonObject) object = json_object_new();

    for (guint i = 0; i < keys->len; i++)
        json_object_set_string_member(object, keys->pdata[i],
                                      g_hash_table_lookup(facts, keys->pdata[i]));
    g_autofree char *text = q_json_object_text(object, Q_JSON_PRETTY);
    printf("%s\n", text);
}

static int
run_and_print(const char *path, void (*print)(const Story *story, GPtrArray *events))
{
    g_autoptr(GError) error = NULL;
    g_autoptr(Story) story = story_read(path, &error);
    g_autoptr(GPtrArray) events = story != NULL ? story_run(story, &error) : NULL;

    if (events == NULL) {
        fprintf(stderr, "%s\n", error->message);
        return 1;
    }
    print(story, events);
    return 0;
}

int
sim_ha_main(int argc, char **argv)
{
    const char *word = argv[0];

    if (g_str_equal(word, "story") && argc > 1)
        return check_all(argc - 1, argv + 1, check_story);
    if (g_str_equal(word, "events") && argc == 2)
        return run_and_print(argv[1], print_events);
    if (g_str_equal(word, "outcome") && argc == 2)
        return run_and_print(argv[1], print_outcome);
    if (g_str_equal(word, "rules") && argc > 1)
        return check_all(argc - 1, argv + 1, check_rules);
    if (g_str_equal(word, "fence") && argc > 1)
        return check_all(argc - 1, argv + 1, check_fence);
    if (g_str_equal(word, "plan") && argc > 1)
        return plan_main(argc, argv);
    return SIM_WRONG_USAGE;
}
