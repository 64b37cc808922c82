#pragma once
#include "base/error.h"

/* The syntax of a rule: its words, not yet checked against names, protocols or ports. */

typedef enum {
    FW_FIELD_TYPE,   /* "in", "out", "forward" or "group" */
    FW_FIELD_ACTION, /* of a "group" rule: the group */
    FW_FIELD_MACRO,
    FW_FIELD_IFACE, /* the options, in the order in which they are written */
    FW_FIELD_SOURCE,
    FW_FIELD_DEST,
    FW_FIELD_PROTO,
    FW_FIELD_DPORT,
    FW_FIELD_SPORT,
    FW_FIELD_LOG,
    FW_FIELD_ICMP_TYPE,
    FW_FIELDS,
} FwField;

typedef struct {
    const char *fields[FW_FIELDS]; /* NULL: not given */
} FwRuleWords;

const char *fw_field_name(FwField field); /* as the API names it: "icmp-type" */

/**
 * fw_rule_split:
 * @text: a line without "|" and comment, with single blanks between its words. It is cut in place.
 * @words: (out): points into @text. After an error it holds what could be read.
 * @field: (out): the field at fault
 */
bool fw_rule_split(char *text, FwRuleWords *words, FwField *field, GError **error);

/** fw_rule_line: Returns: (transfer full): the line of a file. @words needs a type and an action.
 */
char *fw_rule_line(const FwRuleWords *words, bool disabled, const char *comment);

/** fw_line_with_comment: Returns: (transfer full): "TEXT # COMMENT"; @comment is nullable */
char *fw_line_with_comment(const char *text, const char *comment);
