#pragma once
#include "base/json.h"
#include "ha/core/model/env.h"

/*
 * A story: a cluster, batches of commands, and what must come of them
 * (tests/scenarios/README.md has the format).
 */
typedef struct {
    char *name;
    char *profile;     /* "fast" unless the file names another */
    bool is_reference; /* its `expect` has the events of Proxmox VE's test harness */
    JsonObject *object;
} Story;

Story *story_read(const char *path, GError **error);
void story_free(Story *story);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Story, story_free)

/* Parts of it, as the core knows them. */
GPtrArray *story_services(const Story *story,
                          GError **error);  /* (element-type HaConfig): with figures */
GPtrArray *story_nodes(const Story *story); /* (element-type HaNode) */
/* Figures may also be there for a service that a command adds later. */
void story_set_figures(const Story *story, HaConfig *config);
/* Whether @what, "power" or "network", of @node is on when the story begins. */
bool story_node_has(const Story *story, const char *node, const char *what);
HaDatacenter *story_datacenter(const Story *story);
GPtrArray *story_batches(const Story *story); /* (element-type GStrv) */

/** StoryEvent: @t: simulated seconds */
typedef void (*StoryEvent)(double t, const char *by, const HaEvent *event, gpointer data);

/** story_run: Returns: (transfer full) (element-type utf8): the events as JSON lines */
GPtrArray *story_run(const Story *story, GError **error);

/** story_compare: @events as story_run() gives them against what the file expects.
 *  Returns: (transfer full): the difference in words; NULL if there is none */
char *story_compare(const Story *story, GPtrArray *events);
