#pragma once
#include "base/error.h"

/*
 * Keeps secrets out of reports, in three ways. Only known configuration files are shown. Values
 * that look like secrets are masked by their form. And the secrets that the mask has learned from
 * /etc/pve are masked wherever else they occur, such as in the error message of another program.
 */
typedef struct ReportMask ReportMask;

#define REPORT_MASK "**********"

/** report_mask_new: @tree: (nullable): path in /etc/pve -> GBytes, as from cfs_snapshot() */
ReportMask *report_mask_new(GHashTable *tree);
void report_mask_free(ReportMask *mask);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ReportMask, report_mask_free)

/* All of these return (transfer full) valid UTF-8. */

/** report_mask_config: a file of /etc/pve, also without comments and descriptions.
 *  Returns: NULL if a report does not show @path */
char *report_mask_config(const ReportMask *mask, const char *path, GBytes *content);

/** report_mask_host_file: a file of another program, such as /etc/network/interfaces */
char *report_mask_host_file(const ReportMask *mask, const char *text);

/** report_mask_log: a log, or the output of a command */
char *report_mask_log(const ReportMask *mask, const char *text);
