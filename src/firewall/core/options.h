#pragma once
#include "firewall/core/inputs.h"

/* The options of each kind of file: one table for the parser, the API and the reference. */

typedef enum {
    FW_OPTION_BOOLEAN, /* 0 or 1 */
    FW_OPTION_INTEGER,
    FW_OPTION_POLICY,
    FW_OPTION_FORWARD_POLICY, /* has no REJECT */
    FW_OPTION_LOG_LEVEL,
    FW_OPTION_RATE_LIMIT,
    FW_OPTION_HELPERS,
    FW_OPTION_ETHER_TYPES,
    FW_OPTION_TEXT,
} FwOptionType;

typedef struct {
    FwFileKind file;
    const char *name;
    FwOptionType type;
    const char *fallback; /* the default */
    const char *doc;      /* NULL: the option cannot be set through the API */
    int64_t min, max;     /* of an integer; a value outside them in a file counts as the bound */
} FwOption;

const FwOption *fw_option_find(FwFileKind file, const char *name); /* in any case; or NULL */
const FwOption *fw_option_at(size_t n);                            /* NULL after the last */
[[nodiscard]] bool fw_option_check(const FwOption *option, const char *value, GError **error);

/* The value in @file (nullable), or the default if it is absent or invalid. */
const char *fw_option_text(const FwFile *file, FwFileKind kind, const char *name);
int64_t fw_option_int(const FwFile *file, FwFileKind kind, const char *name);
FwVerdict fw_option_policy(const FwFile *file, FwFileKind kind, const char *name);
int fw_option_log_level(const FwFile *file, FwFileKind kind, const char *name);

/** fw_option_list: Returns: (transfer full): the words of a list option */
char **fw_option_list(const char *value);

/** fw_options_settings: fills @settings, whose array `helpers` must exist */
void fw_options_settings(const FwFile *cluster, const FwFile *host, FwSettings *settings);
