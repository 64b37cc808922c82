#pragma once
#include "sdn/core/plan.h"

/* The difference between a plan and the kernel's state. What is right already gets no step. */

typedef enum {
    SDN_STEP_REMOVE,    /* .device; all of these come first */
    SDN_STEP_CREATE,    /* .link, down and without a master; a veth with its peer */
    SDN_STEP_SYSCTL,    /* .setting of .device to .value */
    SDN_STEP_CONFIGURE, /* .link: alias, MTU, master, a bridge's MAC address; and up */
    SDN_STEP_JOIN,      /* .link, which is not ours: only master and up */
    SDN_STEP_FILTERING, /* .link: VLAN filtering */
    SDN_STEP_PORT,      /* .port of .device */
    SDN_STEP_FLOOD,     /* .cidr of .device */
    SDN_STEP_ADDRESS,   /* .cidr of .device */
    SDN_STEP_VLANS,     /* .vlans */
    SDN_STEP_ROUTE,     /* .route */
} SdnStepKind;

/* It borrows from the plan and the host. */
typedef struct {
    SdnStepKind kind;
    const char *owner; /* (nullable): the subject that fails with it */
    const char *device;
    bool add; /* FLOOD, ADDRESS, ROUTE: false removes */
    const SdnLink *link;
    const SdnVlanNeed *vlans;
    const SdnRoute *route;
    QCidr cidr;
    SdnPortFlags port;
    const char *setting; /* "ipv6/disable_ipv6" */
    int value;
} SdnStep;

/** sdn_steps: Returns: (transfer full) (element-type SdnStep): in the order to take them */
GArray *sdn_steps(const SdnPlan *plan, const SdnHost *host);

/** sdn_step_text: (transfer full): "create vxlan_web"; it reads well after "cannot " */
char *sdn_step_text(const SdnStep *step);
