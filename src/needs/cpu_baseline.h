#pragma once
#include "needs/node.h"

/* The best CPU models that a set of nodes can all run, by their published facts. */
typedef struct {
    char *model;       /* the best of all; "kvm64" if there is none */
    const char *level; /* (nullable): the best of x86-64-v2 and the like */
} GuestCpuBaseline;

/** guest_cpu_baseline: @nodes: (element-type GuestNode): at least one, all with CPU facts */
void guest_cpu_baseline(const GPtrArray *nodes, GuestCpuBaseline *baseline);
void guest_cpu_baseline_clear(GuestCpuBaseline *baseline);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(GuestCpuBaseline, guest_cpu_baseline_clear)

/** guest_cpu_baseline_nodes: (transfer container) (element-type GuestNode): those of @nodes that
 *  count: they have published their CPU, and have KVM unless none has. */
GPtrArray *guest_cpu_baseline_nodes(const GPtrArray *nodes);

/** guest_cpu_baseline_lacking: (transfer full): the features that others of @nodes have and @node
 *  lacks, between blanks */
char *guest_cpu_baseline_lacking(const GPtrArray *nodes, const GuestNode *node);
