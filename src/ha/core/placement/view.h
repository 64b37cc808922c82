#pragma once
#include "ha/core/placement/placement.h"

/*
 * The tables of a round (load, rules, node states) as the master would have them on a snapshot,
 * for questions that decide nothing.
 */
typedef struct HaView HaView;

/** ha_view_of_round: @free_round: frees @round with the view; NULL: @round outlives the view */
HaView *ha_view_of_round(HaRound *round, GDestroyNotify free_round);
void ha_view_free(HaView *view);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(HaView, ha_view_free)
HaRound *ha_view_round(HaView *view);
GPtrArray *ha_view_rules(HaView *view);    /* (element-type HaRule), as configured; borrowed */
GPtrArray *ha_view_problems(HaView *view); /* (element-type HaRuleProblem), borrowed */

/* Why a node is or is not where a service goes; the first that holds, in this order. */
typedef enum {
    HA_VERDICT_OFFLINE,
    HA_VERDICT_FENCED,
    HA_VERDICT_MAINTENANCE,
    HA_VERDICT_RULE,     /* a strict node rule leaves it out */
    HA_VERDICT_REPLICA,  /* it cannot start there: its disks are not there, say */
    HA_VERDICT_CAPACITY, /* more memory than it has */
    HA_VERDICT_APART,    /* a service that it is to be apart from is there, or on its way */
    HA_VERDICT_TOGETHER, /* those that it is to be with are elsewhere */
    HA_VERDICT_PRIORITY, /* a rule prefers other nodes */
    HA_VERDICT_FAILED,   /* a start failed there */
    HA_VERDICT_WORSE,    /* usable; another one is better */
    HA_VERDICT_CHOSEN,
    HA_VERDICT_OUT,       /* it takes no lease: no watchdog, say */
    HA_VERDICT_MIGRATION, /* it could start there, but cannot be migrated there */
} HaVerdictKind;
const char *ha_verdict_name(HaVerdictKind kind);

typedef struct {
    const char *node; /* borrowed from the world */
    HaVerdictKind kind;
    char *text;         /* for people, without the node's name */
    const HaRule *rule; /* of rules.cfg, that forbids the node; or NULL. Borrowed from the view */
    double score;       /* lower is better; NAN: not scored */
} HaVerdict;

/**
 * ha_view_verdicts:
 * @service: in the world's status
 *
 * Returns: (element-type HaVerdict) (transfer full): all nodes, by name
 */
GPtrArray *ha_view_verdicts(HaView *view, const HaService *service);

/** ha_view_unplaced_text: (transfer full): for the log, one line: each node and why not there, as
 *  "node1: offline; node2: rule 'home' allows only node1". */
char *ha_view_unplaced_text(HaView *view, const HaService *service);
