#pragma once
#include "base/json.h"

/* ha/fence.cfg: devices, and which outlet of which device a node hangs on (docs/guide/fencing.md).
 */
typedef struct HaFenceConfig HaFenceConfig;

typedef struct {
    int line;
    char *name;         /* the device "NAME:SUB", or the node */
    const char *reason; /* "device-not-declared", "device-declared-twice", "node-connected-twice",
                           "bad-agent", "syntax" */
} HaFenceProblem;

/** ha_fence_problem_text: (transfer full): "ha/fence.cfg, line 3: …", with the way out */
char *ha_fence_problem_text(const HaFenceProblem *problem);

/** ha_fence_parse: never fails; what is wrong is in ha_fence_problems(). A device that a
 * faulty line names is left out, for the node of that line or else for all.
 */
HaFenceConfig *ha_fence_parse(const char *text);
void ha_fence_free(HaFenceConfig *config);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(HaFenceConfig, ha_fence_free)

GPtrArray *
ha_fence_problems(const HaFenceConfig *config); /* (element-type HaFenceProblem), borrowed */

/**
 * ha_fence_commands:
 * @try: from 0: the (try + 1)-th device in the file that knows @node
 *
 * Returns: (element-type utf8) (transfer full): command lines, all of which must succeed; empty if
 *   there is no such device
 */
GPtrArray *ha_fence_commands(const HaFenceConfig *config, const char *node, guint try);

/** ha_fence_device: the NAME that ha_fence_commands() speaks of; borrowed; NULL: none is left */
const char *ha_fence_device(const HaFenceConfig *config, const char *node, guint try);

/* One outlet as its agent is told of it: agents read "key=value" lines on standard input. */
typedef struct {
    char *name;  /* "NAME:SUB" */
    char *agent; /* "fence_ipmilan" */
    char *input; /* all but action= */
} HaFenceOutlet;

/** ha_fence_outlets: (element-type HaFenceOutlet) (transfer full): as ha_fence_commands(): all that
 *  must be off at once. An action= of the file is left out: whoever calls says what it wants. */
GPtrArray *ha_fence_outlets(const HaFenceConfig *config, const char *node, guint try);

/** ha_fence_digest: (transfer full): of those outlets: another one needs another test (S35) */
char *ha_fence_digest(const HaFenceConfig *config, const char *node, guint try);

/* ------------------------------------------------------------------ what tests have shown */

/* ha/fence_status: which device was proven to be the power of which node (S35). */
typedef struct HaFenceTrust HaFenceTrust;

typedef struct {
    char *digest;     /* of the outlets as they were tested */
    int64_t tested_s; /* wall clock, for people */
    bool trusted;
    char *why; /* it is not; "" if it is */
} HaFenceTest;

/** ha_fence_trust_parse: @text NULL: nothing was tested. Malformed text counts as nothing: a device
 *  that might not be this node's is not used. */
HaFenceTrust *ha_fence_trust_parse(const char *text);
char *ha_fence_trust_text(const HaFenceTrust *trust); /* (transfer full): equal text if equal */
void ha_fence_trust_free(HaFenceTrust *trust);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(HaFenceTrust, ha_fence_trust_free)

const HaFenceTest *ha_fence_test(const HaFenceTrust *trust, const char *node, const char *device);
void ha_fence_trust_set(HaFenceTrust *trust, const char *node, const char *device,
                        const char *digest, int64_t tested_s, const char *why); /* NULL: trusted */

/** ha_fence_trusted: whether try @try for @node was tested as it is configured now */
bool ha_fence_trusted(const HaFenceConfig *config, const HaFenceTrust *trust, const char *node,
                      guint try);

/**
 * ha_fence_without_secrets:
 * @config_text, @status_text: (nullable): ha/fence.cfg and ha/fence_status
 * @bare_config, @bare_status: (out) (transfer full)
 *
 * The two files as they may be shown to strangers: no option of any agent, and no digest of one.
 * The same devices are trusted for the same nodes, so that a manager decides the same.
 */
void ha_fence_without_secrets(const char *config_text, const char *status_text, char **bare_config,
                              char **bare_status);

/** ha_fence_any_trusted: whether anything can switch @node off, by the texts of ha/fence.cfg and
 *  ha/fence_status (nullable) */
bool ha_fence_any_trusted(const char *config_text, const char *status_text, const char *node);
