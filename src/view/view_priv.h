#pragma once
#include "access/core/user_cfg.h"
#include "base/section_config.h"
#include "guest/core/config.h"
#include "ha/world/mirror.h"
#include "view/samples.h"
#include "view/view.h"
#include "view/zones.h"

/* One thing that can be seen, and by whom. */
typedef struct {
    const char *type; /* "vm", "node", "storage", "pool", "sdn"; static */
    char *id;         /* "qemu/100" */
    char *path;       /* "/vms/100" */
    const char *privilege;
    char *text;         /* for who holds the privilege there */
    char *bare;         /* for everybody else; NULL: they do not see it */
    ViewSample *sample; /* of a VM; else NULL */
} ViewRow;
void view_row_free(ViewRow *row);

/* ------------------------------------------------------------------ figures.c */

/* The newest line of figures of each thing, as quorate-schedd of its node told it. */
typedef struct {
    char **fields; /* behind the key */
    int64_t time_s;
} ViewFigures;

/* Columns of a guest's line of figures: stats/README.md. */
enum {
    GUEST_UPTIME = 0,
    GUEST_STATUS = 2,
    GUEST_CPU = 6,
    GUEST_MEM = 8,
    GUEST_NETIN = 11,
    GUEST_NETOUT,
    GUEST_DISKREAD,
    GUEST_DISKWRITE,
    GUEST_MEMHOST,
};

GHashTable *view_figures_parse(const char *text); /* .rrd → "pve-vm-9.0/100" → ViewFigures */
double view_figure(const ViewFigures *figures, int field); /* -1: not known */

/* ------------------------------------------------------------------ rows.c */

/* What a guest's configuration says about its row. */
typedef struct {
    char *name, *tags, *lock;
    bool template, onboot, is_exempt, needs_root;
    int cpus;
    int64_t memory_bytes, disk_bytes;
} ViewGuest;
ViewGuest *view_guest_new(const char *config_text);
void view_guest_free(gpointer guest);

typedef struct {
    uint32_t vmid;
    const char *node, *type;    /* "qemu", "lxc" */
    const char *status;         /* running, stopped, unknown; static */
    const char *halt;           /* (nullable): why it stands still, though it has a process */
    const char *state, *pool;   /* (nullable): of HA; its pool */
    const ViewFigures *figures; /* (nullable) */
} ViewGuestFacts;

ViewRow *view_guest_row(const ViewGuest *guest, const ViewGuestFacts *facts);
ViewSample *view_sample_new(const ViewGuest *guest, const ViewGuestFacts *facts);
void view_sample_unref(gpointer sample);
/* @status: online, offline, unknown */
ViewRow *view_node_row(const char *node, const char *status, const char *state,
                       const ViewFigures *figures);
/* @answers: as its node's monitor last told */
ViewRow *view_storage_row(const char *node, const QSection *section, bool answers,
                          const ViewFigures *figures);
ViewRow *view_pool_row(const char *pool);
ViewRow *view_zone_row(const char *node, const char *zone, const char *status);

/* ------------------------------------------------------------------ feed.c */

typedef struct ViewFeed ViewFeed;

/* A part of an event, and who gets it: who holds @privilege on @path, or owns it. */
typedef struct {
    char *path;            /* NULL: everybody */
    const char *privilege; /* static */
    char *owner;           /* (nullable): also this user or token */
    char *text, *bare;     /* as in ViewRow */
} ViewPart;
void view_part_free(ViewPart *part);

ViewFeed *view_feed_new(void);
void view_feed_free(ViewFeed *feed);
bool view_feed_is_heard(const ViewFeed *feed);
void view_feed_set_users(ViewFeed *feed, const UserCfg *users); /* borrowed until the next call */
/** view_feed_tell: one event whose data is the list of @parts (transfer full); none if empty */
void view_feed_tell(ViewFeed *feed, const char *type, GPtrArray *parts);
void view_feed_resync(ViewFeed *feed); /* all listeners but root must reload their lists */
void view_feed_listen(ViewFeed *feed, const char *user, const char *const *types, const char *since,
                      ViewTell tell, gpointer data, GDestroyNotify done);

/* ------------------------------------------------------------------ silence.c */

/* Nodes that are not heard on any link at the moment, though the ring still counts on them. */
typedef struct ViewSilence ViewSilence;
typedef void (*ViewSilenceChanged)(gpointer data);

ViewSilence *view_silence_new(ViewSilenceChanged changed, gpointer data);
void view_silence_free(ViewSilence *silence);
/** view_silence_look: at all @members (nullable) but @self; its answer comes later */
void view_silence_look(ViewSilence *silence, const char *self, JsonObject *members);
void view_silence_forget(ViewSilence *silence); /* nobody looks any more */
bool view_silence_is(const ViewSilence *silence, const char *node);

/* ------------------------------------------------------------------ tails.c */

/* How long the logs of this node's running tasks are, as its status key: [{"upid","node","size"}].
 * The lines stay here: the ring is not for them, and whoever cares asks for them. */
#define VIEW_TAILS_KEY "tasklog"
typedef struct ViewTails ViewTails;

ViewTails *view_tails_new(CfsClient *cfs);
void view_tails_free(ViewTails *tails); /* after its client, which may owe an answer */
void view_tails_follow(ViewTails *tails, JsonArray *tasks); /* rows of this node's `tasklist` */
GPtrArray *view_tails_parts(const char *text);              /* (transfer full): of such a key */

/* ------------------------------------------------------------------ view.c, refresh.c, look.c */

struct ClusterView {
    CfsClient *cfs;
    HaMirror *mirror;
    ViewFeed *feed;
    ViewSilence *silence;
    ViewZones *zones;
    ViewTails *tails;       /* NULL: another view announces them */
    guint refresh_pause_ms; /* from a change until the next refresh */
    guint refresh_source, figures_source, log_source, silence_source;
    bool figures_due;
    GHashTable *figures; /* key → ViewFigures */
    GHashTable *inputs;  /* path of a guest's configuration → Inputs */
    GHashTable *states;  /* "vm:100" or "node/n1" → state of HA, interned */
    uint64_t states_version;
    GHashTable *pools;    /* vmid → pool, interned */
    GHashTable *tasks;    /* node → GHashTable of UPID → its row as text */
    GHashTable *jobs;     /* of replication: id → its row as text */
    GHashTable *links;    /* node → state of its links as text */
    GHashTable *storages; /* id of a row → its status as told, interned */
    GHashTable *halted;   /* node → JsonObject: its guests that stand still */
    bool halted_due;      /* all nodes are to be asked for that */
    int halted_asked;     /* answers under way */
    GHashTable *log;      /* entries of the last look; NULL: none yet */
    int quorate;          /* as told; -1: nothing yet */
    bool users_read, figures_read;
    guint users_hash; /* of the text of user.cfg */
    int users_asked;  /* answers under way */
    uint64_t syncing; /* of `asked`: what the sync under way is for; 0: none is */

    GMutex lock; /* what follows is looked at by other threads */
    GCond settled;
    bool ready;
    uint64_t asked, synced; /* counts of callers that want all that is committed */
    bool ha_disarmed;
    uint64_t serial;  /* of the rows */
    GHashTable *rows; /* id → ViewRow */
    GPtrArray *order; /* ViewRow, borrowed; NULL: to be made */
    UserCfg *users;
    GHashTable *rights;     /* user → char *, see rights_of() */
    GHashTable *renderings; /* rights and type → Rendering */
};

/* refresh.c: under the lock but for the last three: brings rows up to date, adds to @parts what
 * differs.
 */
GPtrArray *view_parts_new(void);
void view_add_part(GPtrArray *parts, const char *path, const char *privilege, char *text);
void view_refresh_guests(ClusterView *view, GPtrArray *parts);
void view_refresh_others(ClusterView *view, GPtrArray *parts);
void view_refresh_states(ClusterView *view); /* of HA; tells them */
void view_tell_quorum(ClusterView *view);
void view_tell_storages(ClusterView *view, const GPtrArray *resources); /* parts that differ */

/* look.c: texts for callers */
void view_rendering_free(gpointer rendering);
