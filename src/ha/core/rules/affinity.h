#pragma once
#include "ha/core/rules/rules.h"

/* The compiled rules as a graph, for the code that checks them and that places resources. */

/* Resources that are kept together, or a single resource that some rule names. Read-only. */
typedef struct {
    GPtrArray *sids;           /* char *, sorted */
    GPtrArray *node_rules;     /* HaRule that name a member */
    GPtrArray *together_rules; /* HaRule that join the members */
    GPtrArray *sets;           /* HaApartSet that it is in */
    GPtrArray *preferences;    /* HaApartSet with `strict 0` or `scope domain`; no group twice */
    GPtrArray *apart;          /* HaGroup that it is kept separate from, each once */
    GPtrArray *component;      /* HaGroup that keep-separate rules connect it to, with itself */
    guint place;               /* its index in component */
    guint index;               /* in ha_affinity_groups() */
    int top;                   /* the highest priority that it has for any node */
    bool avoids;               /* one of node_rules lists nodes to avoid */
} HaGroup;

/* A keep-separate rule. In a strict one, a group that is listed twice is a contradiction. */
typedef struct {
    HaRule *rule;
    GPtrArray *groups;
} HaApartSet;

GPtrArray *ha_affinity_rules(const HaAffinity *affinity);  /* HaRule; borrowed */
GPtrArray *ha_affinity_groups(const HaAffinity *affinity); /* HaGroup, by first sid; borrowed */
GPtrArray *ha_affinity_sets(const HaAffinity *affinity);   /* HaApartSet; borrowed */
/** ha_affinity_group: @affinity: (nullable). Returns: NULL if no rule names @sid */
const HaGroup *ha_affinity_group(const HaAffinity *affinity, const char *sid);

#define HA_FORBIDDEN G_MININT

/** ha_rule_priority: as listed; for another node -1, or HA_FORBIDDEN if @rule is strict. A rule
 * that avoids nodes acts as if it listed all other nodes, with priority 0. */
int ha_rule_priority(const HaRule *rule, const char *node);
/** ha_group_priority: the sum over its node rules, or HA_FORBIDDEN. @group: (nullable) */
int ha_group_priority(const HaGroup *group, const char *node);
