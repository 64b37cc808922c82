#pragma once
#include "firewall/core/edit.h"
#include "firewall/core/scope.h"

/* The lines that refer to an alias, an IP set or a group. Disabled rules count. */

typedef struct {
    FwRefKind kind;
    FwLevel level;
    const char *name;
} FwName;

/** fw_references_find: adds "PATH:LINE" to @users for each line of `scope->file` that uses @name */
void fw_references_find(const FwScope *scope, const char *path, const FwName *name,
                        GPtrArray *users);

/**
 * fw_references_rename:
 * @edit: of `scope->file`
 *
 * Makes each reference mean after the rename what it means now. A reference gets a level ("dc/")
 * where another name would otherwise hide the one that it means.
 */
void fw_references_rename(const FwScope *scope, const FwName *name, const char *new_name,
                          FwEdit *edit);

/** fw_references_disable: disables each enabled rule of `scope->file` that uses @name, and adds
 *  @note to its comment. @lines: (element-type int): gets their numbers */
void fw_references_disable(const FwScope *scope, const FwName *name, const char *note, FwEdit *edit,
                           GArray *lines);

/**
 * fw_users_of:
 * @name: of the level FW_LEVEL_DC or FW_LEVEL_SDN
 *
 * Returns: (transfer full) (element-type utf8): "PATH:LINE" of each use in the files of @inputs. A
 *   good version that is in force instead of its file counts as well.
 */
GPtrArray *fw_users_of(FwInputs *inputs, const FwName *name);
