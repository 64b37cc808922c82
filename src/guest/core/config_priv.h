#pragma once
#include "guest/core/config_lines.h"

/* A VM's configuration in memory, for config.c, config_parse.c and config_write.c. */

#define CLOUDINIT "special:cloudinit"

typedef enum {
    SECTION_MAIN,
    SECTION_PENDING,
    SECTION_SPECIAL,
    SECTION_SNAPSHOT,
    SECTION_UNKNOWN
} SectionKind;

struct GuestSection {
    SectionKind kind;
    char *name;         /* as written between the brackets */
    GHashTable *values; /* key -> value */
    GString *encoded;   /* while reading: the description's lines */
    bool was_smp;       /* so is this: `sockets` is in fact all CPUs */
    GPtrArray
        *verbatim; /* lines that are no KEY: VALUE, or whose value is none of the key's type */
    GHashTable *verbatim_keys; /* (nullable) their keys, less those that guest_set() replaced */
    GHashTable *remarks;       /* (nullable) key -> the comment after its value, with the "#" */
};

struct GuestConfig {
    GuestSection *main;
    GuestSection *pending;
    GHashTable *deletions;
    GHashTable *special;   /* name -> section */
    GHashTable *snapshots; /* name -> section */
    GPtrArray *unknown;    /* sections that we know nothing of */
    GPtrArray *warnings;
    GuestLineFunc visit; /* (nullable): while reading */
    gpointer visit_data;
};

GuestSection *guest_section_new(SectionKind kind, const char *name);
void guest_section_free(gpointer data);

/** guest_set_remark: @remark: (transfer full) (nullable) */
void guest_set_remark(GuestSection *section, const char *key, char *remark);

/** guest_verbatim_key: (transfer full): the key of @line; "", which is not a key, without one */
char *guest_verbatim_key(const char *line);
