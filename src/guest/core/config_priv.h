#pragma once
#include "guest/core/config_lines.h"
#include "guest/core/line_faults.h"

/* A VM's configuration in memory, for config.c, config_parse.c, config_write.c and line_faults.c.
 */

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
    bool may_be_main;   /* and this: its header may be a stray line among the VM's own */
    GPtrArray
        *verbatim; /* lines that are no KEY: VALUE, or whose value is none of the key's type */
    GHashTable *verbatim_keys; /* (nullable) their keys, less those that guest_set() replaced */
    GPtrArray *shadowed;       /* (nullable) lines of a disk that a later line has replaced */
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
    GuestLineFault fault; /* line 0: none */
    bool is_lossy;        /* the file has bytes that are not UTF-8 */
    GArray *suspects;     /* GuestSuspect: while reading, of the current section */
    GuestLineFunc visit;  /* (nullable): while reading */
    gpointer visit_data;
};

GuestSection *guest_section_new(SectionKind kind, const char *name);
void guest_section_free(gpointer data);

/** guest_set_remark: @remark: (transfer full) (nullable) */
void guest_set_remark(GuestSection *section, const char *key, char *remark);

/** guest_verbatim_key: (transfer full): the key of @line; "", which is not a key, without one */
char *guest_verbatim_key(const char *line);

/* ------------------------------------------------------------------ line_faults.c */

/* A line that may name a volume. Whether that matters is known at the end of its section. */
typedef struct {
    GuestLineFault fault;
    char *text;
    char *volume; /* (nullable) */
    bool is_fault;
} GuestSuspect;
void guest_suspect_clear(gpointer data);

/** guest_key_has_volume: a disk, the EFI disk, the TPM state or an unused disk. @row: (nullable) */
bool guest_key_has_volume(const GuestKey *row);

/** guest_suspect_line: adds @line, which does not count, to the suspects if it may name a volume.
 */
void guest_suspect_line(GuestConfig *config, const GuestSection *section, const char *line,
                        int number, const char *cause);
void guest_judge_suspects(GuestConfig *config, const GuestSection *section); /* sets is_fault */
void guest_note_fault(GuestConfig *config, GuestLineFault fault);
