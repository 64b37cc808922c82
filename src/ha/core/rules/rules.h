#pragma once
#include "base/error.h"
#include "base/section_config.h"

/* Node and resource affinity: rules.cfg read, checked, pruned, transformed and compiled
 * (docs/internals/ha.md).
 */

typedef enum { HA_RULE_NODE, HA_RULE_RESOURCE } HaRuleType;

typedef struct {
    HaRuleType type;
    char *id;
    bool disabled;
    GPtrArray *resources; /* char *, sorted, each once */
    GHashTable *nodes;    /* node rules: name -> GINT_TO_POINTER(priority); else NULL */
    bool strict;          /* node rules */
    bool avoids;          /* node rules: @nodes are those to stay away from */
    bool negative;        /* resource rules */
    char *comment;        /* or NULL */
    bool is_preference;   /* keep separate with `strict 0`: its resources may share a node */
    bool by_domain;       /* keep separate with `scope domain`: they prefer not to share one */
} HaRule;
void ha_rule_free(HaRule *rule);

constexpr int HA_RULE_AVOID_SINCE = 6; /* an older master would follow the opposite of `avoids` */

/**
 * ha_rules_parse:
 * @text: of rules.cfg
 * @warnings: (nullable): char * are added for sections that cannot be used
 *
 * Returns: (element-type HaRule) (transfer full): all rules, disabled ones too, sorted by id
 */
GPtrArray *ha_rules_parse(const char *text, GPtrArray *warnings);

/** ha_rule_parse: one section. Errors: Q_ERROR_INVALID. For ha-manager rules add and set. */
HaRule *ha_rule_parse(const QSection *section, GError **error);

/** ha_rule_fault: (transfer full) (nullable): as q_section_fault(). HA leaves such a rule out. */
char *ha_rule_fault(const QSection *section);

/** ha_rules_are_incomplete: HA leaves out a part of @text, because it is not understood. */
bool ha_rules_are_incomplete(const char *text);

typedef struct {
    char *id;           /* of the rule that cannot hold */
    const char *reason; /* a word: "too-few-resources", … */
    char *text;         /* for people; names the other rules of a minimal conflict */
    bool in_force;      /* HA follows the rule as far as it can; else it ignores it */
} HaRuleProblem;
#define HA_RULE_MISTYPED_NODE "mistyped-node" /* such a rule is not understood either */
void ha_rule_problem_free(HaRuleProblem *problem);

/**
 * ha_rules_check:
 * @rules: (element-type HaRule)
 * @nodes: (element-type utf8): the nodes of the cluster
 *
 * Returns: (element-type HaRuleProblem) (transfer full): sorted by id; empty if some placement
 *   satisfies the hard parts of all enabled rules, or if a bounded search could not refute that
 */
GPtrArray *ha_rules_check(GPtrArray *rules, const GPtrArray *nodes);

/** ha_rules_transform: removes the rules that are not in force from @rules (in place). It does not
 *  search, so it is fast. Returns: the problems of the removed rules, as ha_rules_check() */
GPtrArray *ha_rules_transform(GPtrArray *rules, const GPtrArray *nodes);

typedef struct HaAffinity HaAffinity; /* compiled: by service */

/** ha_affinity_new: @rules: transformed; referenced, and must not change while the result lives
 * @nodes: (element-type utf8) (nullable): all known, for ha_affinity_nodes() */
HaAffinity *ha_affinity_new(GPtrArray *rules, GPtrArray *nodes);
void ha_affinity_free(HaAffinity *affinity);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(HaAffinity, ha_affinity_free)

/* All borrowed; NULL: no rule says anything about @sid. */
GHashTable *ha_affinity_nodes(const HaAffinity *affinity, const char *sid);   /* node -> priority */
GPtrArray *ha_affinity_together(const HaAffinity *affinity, const char *sid); /* char *, sorted */
GPtrArray *ha_affinity_apart(const HaAffinity *affinity, const char *sid);
GPtrArray *ha_affinity_sids(const HaAffinity *affinity); /* (transfer container), sorted */
