#pragma once
#include "firewall/core/scope.h"

/* Finds the errors of files, and decides which version of each file is in force. */

typedef struct {
    int line;
    const char *field; /* the API's name for what is at fault, or NULL; borrowed from the file */
    char *reason;
    bool whole_file; /* the line itself is valid; it may be a line of the good version */
} FwLineError;

/** fw_check: Returns: (transfer full) (element-type FwLineError): of `scope->file`, by line */
GArray *fw_check(const FwScope *scope);

/** fw_errors_find: Returns: (nullable): the error of the line @line itself */
const FwLineError *fw_errors_find(const GArray *errors, int line);

/** fw_vm_size: what the VM file `scope->file` (nullable) counts towards FW_VM_RULES_MAX: its rules
 *  once for each of its @nics filtered NICs, and its groups and sets once */
uint64_t fw_vm_size(const FwScope *scope, guint nics);

/** fw_vm_size_complaint: Returns: (transfer full) (nullable): why @size is too much for one VM */
char *fw_vm_size_complaint(uint32_t vmid, uint64_t size, guint nics);

/** fw_shared_sizes: what the names of `scope->file` (nullable), which is cluster.fw, add to the
 * rules that use them. @sizes gets "KIND NAME" -> size as a pointer, for each group and set */
void fw_shared_sizes(const FwScope *scope, GHashTable *sizes);

typedef struct {
    FwSource *source;
    FwUsed used;
    const FwFile *in_force; /* or NULL */
    GArray *errors;         /* FwLineError of the file's present text */

    /* Of the version in force, in nftables rules (size.h). A GROUP rule counts as one. */
    uint64_t rules, sets;
    uint64_t groups; /* the rules that its GROUP rules lead to */
    int excess_line; /* with FW_USED_VALID_LINES: the first rule over the limit of a file, or 0 */
} FwSelected;

typedef struct {
    const FwFile *cluster; /* the cluster.fw that is in force, or NULL */
    GHashTable *files;     /* path -> FwSelected */
} FwSelection;

/**
 * fw_select:
 *
 * A file with any error is not applied: its good version stays in force. Without one, its valid
 * lines apply, unless it is a cluster.fw or host.fw that is held back. It is also an error of
 * cluster.fw if it would leave another file with neither a valid text nor a valid good version.
 *
 * Returns: (transfer full): valid until @inputs is changed
 */
FwSelection *fw_select(FwInputs *inputs);
void fw_selection_free(FwSelection *selection);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(FwSelection, fw_selection_free)

uint64_t fw_selected_vm_size(const FwSelected *selected, guint nics); /* as fw_vm_size() */

const FwSelected *fw_selection_get(const FwSelection *selection, const char *path);  /* or NULL */
const FwFile *fw_selection_in_force(const FwSelection *selection, const char *path); /* or NULL */
