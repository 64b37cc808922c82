#pragma once
#include "base/data_history.h"
#include "ha/world/mirror.h"
#include "replication/core/job.h"
#include "replication/core/sync.h"

/*
 * mirror_fetch.c decides what to request from cfsd and when, mirror_store.c stores the responses,
 * and mirror.c reads them.
 */

typedef enum {
    ASK_FILE,
    ASK_NODES,
    ASK_GUESTS,
    ASK_RECORDS,
    ASK_LEASE,
    ASK_MEMBERS,
    ASK_QUORUM,
    ASK_STATUS
} AskKind;

typedef struct {
    HaMirror *mirror;
    guint era; /* of the connection that it was sent on */
    AskKind kind;
    char *path; /* of the file, folder or lease */
} Ask;

struct HaMirror {
    CfsClient *client;
    HaMirrorNews news;
    gpointer data;
    guint era;
    bool connected;
    bool alive;     /* settled once since it was connected */
    bool failed;    /* an answer was missing: read all again soon */
    bool has_fault; /* a file is in another encoding: read it again soon */
    bool changed;
    bool edited;         /* VM files or ha/resources.cfg, which do not count as @changed */
    bool only_edits;     /* in the last news */
    bool told;           /* of a newer update, whatever it was */
    GHashTable *changes; /* for ha_mirror_take_changes(); NULL: nobody asks */
    GQueue waiting;      /* Ask */
    GHashTable *queued;  /* the same, as a set */
    int in_flight;
    uint64_t sequence;
    GHashTable *files;   /* path -> HaFile */
    GHashTable *leases;  /* name -> JsonObject */
    GHashTable *figures; /* "NODE KEY" -> char *: status keys of quorate-schedd */
    GPtrArray *nodes;    /* char *: names that have a folder */
    JsonArray *records;
    JsonArray *offs;
    JsonObject *boots; /* node -> boot */
    JsonObject *members;
    bool quorate;
    bool witness;
    JsonObject *slow_disks; /* NULL: none */
    bool grace;
    JsonArray *awaited; /* the nodes that are missing since an outage; NULL: none */
    uint64_t lineage;
    uint64_t epoch;
    guint look_source, retry_source;
    guint looks;
    GHashTable *stamps; /* what is polled -> uint64_t *: its stamp (cfs/client/changes.h) at the
                           last poll */
};

/* mirror_fetch.c: both only queue the requests */
void mirror_want(HaMirror *mirror, AskKind kind, const char *path);
void mirror_want_of_all(HaMirror *mirror, const char *key); /* a status key of every node */

/* mirror_store.c */
bool mirror_is_listed_path(const char *path); /* a file that ASK_GUESTS finds */
void mirror_take(HaMirror *mirror, const Ask *ask, JsonObject *ok); /* @ok: NULL if not found */
void mirror_file_free(gpointer data);
