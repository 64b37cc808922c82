#pragma once
#include "sdn/core/status.h"

/*
 * Keeps this node's networks as the running configuration says, and repairs what others remove. It
 * works in a thread of its own, because reloading FRR or creating 1,000 devices takes seconds.
 */
typedef struct SdnAgent SdnAgent;

/** SdnReportFunc: called in the agent's thread after each pass. @status: borrowed */
typedef void (*SdnReportFunc)(const SdnStatus *status, gpointer data);

/** sdn_agent_new: it changes nothing before the first sdn_agent_set_running(). */
SdnAgent *sdn_agent_new(SdnReportFunc report, gpointer data);
void sdn_agent_free(SdnAgent *agent); /* waits for the thread; the devices stay */

/* Each copies its texts, which are %NULL for an absent file, and returns at once. */
void sdn_agent_set_running(SdnAgent *agent, const char *node, const char *cluster,
                           const char *text);
void sdn_agent_set_ipam(SdnAgent *agent, const char *text);
void sdn_agent_set_others(SdnAgent *agent, GArray *others); /* SdnHost.others; keeps a reference */

/** sdn_agent_wake: compares the plan with the kernel now */
void sdn_agent_wake(SdnAgent *agent);
