#pragma once
#include <stdio.h>
#include "sim/story.h"

typedef struct Fast Fast;

/* clang-format off */
typedef enum {
    FAULT_CRASH,       /* power off, on again later */
    FAULT_BLACKOUT,    /* power off everywhere at once, on again at different times */
    FAULT_FREEZE,      /* the whole host stands still, its watchdog does not */
    FAULT_PARTITION,   /* the hosts of a bit mask are cut off from the others */
    FAULT_ONE_WAY,     /* what a host says does not reach some others, which it hears */
    FAULT_PARTIAL,     /* single links are cut: two hosts hear a third, and not each other */
    FAULT_LINKS,       /* exactly the links of a bit mask, pair by pair, both ways */
    FAULT_FLAP,        /* a host's links go away and come back, several times */
    FAULT_LOSS,        /* frames are lost and sent again: everything is late */
    FAULT_STOP,        /* SIGSTOP of one daemon, SIGCONT later */
    FAULT_KILL,        /* SIGKILL of one daemon, started again by the supervisor */
    FAULT_RESTART,     /* a manager's daemon is restarted in order, as an update does */
    FAULT_REBOOT,      /* the host is shut down in order, and comes back */
    FAULT_SLOW_DISK,   /* each write of the cluster filesystem takes long on one host */
    FAULT_FULL_DISK,   /* none succeeds there for a while, or it reports that it cannot write */
    FAULT_CLOCK_RATE,  /* the clocks of a host run at another rate, within what S24 allows */
    FAULT_CLOCK_JUMP,  /* its wall clock jumps, by up to a day */
    FAULT_BAD_STARTS,  /* starts of guests fail, most of them */
    FAULT_BAD_STOPS,
    FAULT_BAD_MOVES,   /* moves of guests fail, most of them */
    FAULT_SLOW_TASKS,  /* tasks are swapped out, for up to 20 s, between any two steps (S41) */
    FAULT_SLOW_FENCE,  /* power devices take long, some of them longer than a run may */
    FAULT_BAD_FENCE,   /* they fail, most of them */
    FAULT_GUEST,       /* a guest's process ends by itself */
    FAULT_REQUEST,     /* an administrator wants something of a guest */
    FAULT_BY_HAND,     /* a guest is started without HA, and put under HA later */
    FAULT_RULES,       /* affinity rules are written, and others later */
    FAULT_RESOURCES,   /* a service leaves HA's care, and returns */
    FAULT_OPTIONS,     /* options of the datacenter change */
    FAULT_NODES,       /* a node is switched off and removed from the cluster, and added again */
    FAULT_MAINTENANCE, /* a node goes into maintenance, and out of it */
    FAULT_DISARM,      /* HA is disarmed, and armed */
    FAULT_STORAGE,     /* a host reaches a storage no more, for a while */
    FAULT_WATCHDOG,    /* a host's watchdog device is not to be had: it takes no lease */
    FAULT_MASKED,      /* a manager's daemon is off on a host, after a boot too */
    FAULT_DYING,       /* a guest dies again and again */
    FAULT_FIGURES,     /* a host is full, or nobody knows its size */
    FAULT_LOCK,        /* a guest is locked, by a backup for example */
    FAULT_GONE,        /* a guest's configuration is removed by hand, and restored */
    FAULT_SETTINGS,    /* restarts, relocations, order, dependencies, probe of a service */
    FAULT_SICK,        /* a guest lives and does not answer its probe */
    FAULT_COPIES,      /* the disks of a guest are on its node alone, with copies elsewhere */
    FAULT_STATUS,      /* manager_status is removed, or damaged first, by hand */
    FAULT_GROUPS,      /* services are in legacy groups, which are converted */
    FAULT_COMMANDS,    /* commands for whatever there is, and what there is not */
    FAULT_STATED,      /* an administrator says that what ran on nodes that are off is dead (S34) */
    FAULT_STALL, /* the main loop of lrmd blocks, its lease thread does not */
    FAULT_TIMES, /* the tolerance is changed, and changed again later (S61) */
    FAULT_OUTAGE, /* all links are cut, and come back one host after the other (S59) */
    FAULT_UPLINK, /* the VM bridge of a host, or of all, loses its uplink */
    FAULT_PLANNED_REBOOT, /* under any policy, also in maintenance with a VM that cannot leave */
    FAULT_NO_RETURN,      /* the same, and the host never boots again */
    FAULT_LATE,       /* a VM crashes while its bridge, storage or hook is late (A3) */
    FAULT_SLOW_MOVES, /* a host crashes while the others migrate for long (A5) */
    FAULT_UNKILLABLE, /* a killed QEMU does not exit (A6) */
    FAULT_RESTARTS, /* several daemons of a host are restarted together, in any order */
    FAULT_GUEST_REBOOT,   /* a guest reboots itself, or enters a boot loop */
    FAULT_GUEST_POWEROFF, /* it powers itself off, with either value of on-poweroff */
    FAULT_GUEST_PAUSE,    /* it is paused by a full storage */
    FAULT_REFUSAL, /* commits that recover certain VMs are refused (A9) */
    FAULT_END
} FastFault;
/* clang-format on */

typedef struct {
    FastFault kind;
    int64_t at_ms;
    int64_t lasts_ms;
    guint host; /* modulo the number of hosts */
    guint what; /* dice for the rest: daemon, bit mask, request */
} FaultPlan;

typedef struct {
    guint hosts;  /* 0: drawn by the seed, 3 to FAST_HOSTS */
    guint guests; /* 0: drawn by the seed, 3 to 10 */
    int64_t length_ms;
    uint64_t kinds;           /* bit mask of FastFault; 0: all */
    const char *profile;      /* NULL: drawn by the seed, fast or steady */
    bool combined_rules;      /* all kinds of affinity rules at once, from the start */
    bool domains;             /* with those: failure domains, and keep-separate as a preference */
    bool checks_availability; /* the history goes on until all is well again (availability.h) */
    FILE *trace;
} FastOptions;

typedef struct {
    int invariant; /* 0: all held */
    char *violation;
    int64_t at_ms;
    guint hosts, guests;
    uint64_t checks; /* how often something was compared with an invariant */
    guint counts[FAULT_END];
    GArray
        *failovers; /* int64_t: ms from power loss to the guest's process elsewhere, undisturbed */
    guint resumes;  /* of suspended VMs */
} FastResult;

const char *fast_fault_name(FastFault kind);
/** fast_stretch: how many times as long as with `fast` a history of @profile (nullable) has to be
 * for as much to happen */
int fast_stretch(const char *profile);
/** fast_plan: (element-type FaultPlan): the faults that @seed draws, by time */
GArray *fast_plan(uint64_t seed, const FastOptions *options);
/** fast_run: one history, equal for equal arguments */
void fast_run(uint64_t seed, const FastOptions *options, const GArray *faults, FastResult *result);
void fast_result_clear(FastResult *result);
/** fast_shrink: (transfer full): as few of @faults as still end in a violation of that invariant */
GArray *fast_shrink(uint64_t seed, const FastOptions *options, const GArray *faults, int invariant);

/** fast_story: (transfer full): a history as text, to be repeated by `quorate-sim fuzz --story` */
char *fast_story(uint64_t seed, const FastOptions *options, const GArray *faults,
                 const FastResult *result);

/** fast_report: prints a violation, shrinks it and writes it to @out (NULL: into /tmp) */
void fast_report(uint64_t seed, const FastOptions *options, const GArray *faults,
                 const FastResult *result, const char *out);

/**
 * fast_tell: runs a scenario. The first batch of commands comes after 20 s, the next ones 100 s
 * apart. Errors: Q_ERROR_INVALID: what cannot be; Q_ERROR_INTERNAL: an invariant that did not hold
 */
bool fast_tell(const Story *story, StoryEvent tell, gpointer data, GError **error);

/* `quorate-sim fuzz …`, `quorate-sim exhaustive …` */
int fast_main(int argc, char **argv);
int fast_exhaustive_main(int argc, char **argv);
