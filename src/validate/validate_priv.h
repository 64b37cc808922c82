#pragma once
#include "base/section_lines.h"
#include "firewall/core/check.h"
#include "validate/validate.h"

#define CPU_MODELS_FILE "virtual-guest/cpu-models.conf"

struct ConfigTree {
    GHashTable *files;           /* path -> text */
    GHashTable *encoding_faults; /* path -> message, of files that are not UTF-8 */
    GHashTable *unreadable;      /* the paths of those that take no effect (a set) */
    char *node;                  /* (nullable): the one that it was read on */
    GHashTable *valid_options;   /* "KEY: VALUE" of VMs that has passed its check */

    /* Derived from the files when first needed. */
    GHashTable *names; /* "KIND NAME" of all that can be referred to */
    FwInputs *firewall;
    FwSelection *firewall_files;
};

/** config_tree_has: @kind: as messages call it: "VM", "node", "storage", "pci mapping", … */
bool config_tree_has(ConfigTree *tree, const char *kind, const char *name);
bool config_is_needed(const char *path);

/* The check of one file. */
typedef struct {
    ConfigTree *tree;
    const char *path, *text;
    GPtrArray *problems;
} Validation;

void problem_add(Validation *check, int line, ConfigProblemKind kind, const char *format, ...)
    G_GNUC_PRINTF(4, 5);

/** problem_replace: a CONFIG_INVALID problem that says more than others about @line. */
void problem_replace(Validation *check, int line, const char *format, ...) G_GNUC_PRINTF(3, 4);

/** problem_add_warning: a parser's message; a leading "line N: " overrides @line. */
void problem_add_warning(Validation *check, int line, const char *message);
void problem_add_warnings(Validation *check, const GPtrArray *messages);

void validate_reference(Validation *check, int line, const char *kind, const char *name);
void validate_reference_set(Validation *check, int line, const char *kind, GHashTable *names);

/* ------------------------------------------------------------------ section files */

/** SectionParser: adds the messages of the real parser about @file, which has only @section. */
typedef void (*SectionParser)(const QSectionConfig *file, const QSection *section,
                              GPtrArray *warnings);
typedef void (*SectionCheck)(Validation *check, const QSection *section);

/** validate_sections: checks the syntax, then each section with @parser and @more (nullable). */
void validate_sections(Validation *check, SectionParser parser, SectionCheck more);

/** validate_inactive: reports that @section is not applied, in place of other messages about that
 *  line. @fault: (transfer full) (nullable): of q_section_fault(). @effect: "the job is inactive"
 */
void validate_inactive(Validation *check, const QSection *section, char *fault, const char *effect);

/** validate_reference_list: the value of @key, if it is set, lists names of @kind. */
void validate_reference_list(Validation *check, const QSection *section, const char *key,
                             const char *kind);

/* ------------------------------------------------------------------ one for each file */

void validate_backup_jobs(Validation *check);
void validate_corosync(Validation *check);
void validate_cpu_models(Validation *check);
void validate_datacenter(Validation *check);
void validate_factors(Validation *check);
void validate_fence(Validation *check);
void validate_firewall(Validation *check);
void validate_ha_groups(Validation *check);
void validate_ha_resources(Validation *check);
void validate_ha_rules(Validation *check);
void validate_mapping(Validation *check);
void validate_node(Validation *check);
void validate_notifications(Validation *check);
void validate_realms(Validation *check);
void validate_replication(Validation *check);
void validate_sdn(Validation *check);
void validate_sdn_ipam(Validation *check);
void validate_sdn_running(Validation *check);
void validate_storages(Validation *check);
void validate_users(Validation *check);
void validate_vm(Validation *check);
