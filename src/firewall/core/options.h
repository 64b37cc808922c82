#pragma once
#include "base/key.h"
#include "firewall/core/inputs.h"

/* The options of each kind of file: one table for the parser, the API and the reference. */
extern const QKey fw_cluster_options[], fw_host_options[], fw_guest_options[], fw_vnet_options[];

const QKey *fw_option_find(FwFileKind file, const char *name); /* in any case; or NULL */
[[nodiscard]] bool fw_option_check(const QKey *option, const char *value, GError **error);

/* The value in @file (nullable), or the default if it is absent or invalid. An integer
 * outside its bounds counts as the bound. */
const char *fw_option_text(const FwFile *file, FwFileKind kind, const char *name);
int64_t fw_option_int(const FwFile *file, FwFileKind kind, const char *name);
FwVerdict fw_option_policy(const FwFile *file, FwFileKind kind, const char *name);
int fw_option_log_level(const FwFile *file, FwFileKind kind, const char *name);

/** fw_options_settings: fills @settings, whose array `helpers` must exist */
void fw_options_settings(const FwFile *cluster, const FwFile *host, FwSettings *settings);
