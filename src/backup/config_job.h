#pragma once
#include "base/section_config.h"
#include "cfs/client/client.h"

/*
 * The configuration in a backup job. The archive holds the cluster's keys, so it goes to a
 * directory that root has named, not to the job's storage. Every node writes it under the time of
 * the run, unless it is there: a shared directory gets one archive, and local ones get a copy each.
 */
#define CONFIG_JOB_METHOD "backup_job_config"
#define CONFIG_JOB_TASK "cfgbackup"

/** config_job_check_directory: refuses one that a change of a storage could redirect. */
[[nodiscard]] bool config_job_check_directory(CfsClient *cfs, const char *directory,
                                              GError **error);

/** config_job_check_mount: refuses a network mount that is not root's own, such as one that a
 *  removed storage has left, and one that is missing. @mounts, @fstab: paths of these tables */
[[nodiscard]] bool config_job_check_mount(const char *directory, const char *mounts,
                                          const char *fstab, GError **error);

/** config_job_path: (transfer full): of the archive of the run at @run_s, in a checked directory */
char *config_job_path(CfsClient *cfs, const QSection *job, int64_t run_s, GError **error);

/** config_job_prune: applies the job's retention to its archives beside @newest, which stays. */
bool config_job_prune(CfsClient *cfs, const QSection *job, const char *newest, GError **error);

/** config_job_report: sends a notification, and records @cause as the result of the run at @run_s.
 */
void config_job_report(CfsClient *cfs, const QSection *job, int64_t run_s, const char *cause);
