/* quorate-schedd: samples this node and its guests, keeps statistics of the cluster, runs
 * replication and backup jobs, watches storages, sends notifications. */
#include <stdlib.h>
#include <string.h>
#include "activity/schedule.h"
#include "backup/audit.h"
#include "backup/restic/site.h"
#include "backup/restic/upkeep.h"
#include "backup/schedule.h"
#include "backup/tracking_sweep.h"
#include "cfs/client/read_cache.h"
#include "guest/device/facts.h"
#include "monitor/checks/cluster/host_conditions.h"
#include "monitor/views/observer.h"
#include "notify/service.h"
#include "ops/conversion/service.h"
#include "ops/shutdown/service.h"
#include "ops/update/service.h"
#include "replication/jobs/schedule.h"
#include "stats/recorder.h"
#include "stats/sampler.h"
#include "storage/monitor.h"
#include "storage/probe.h"
#include "sys/fd.h"
#include "sys/log.h"
#include "sys/log_queue.h"
#include "sys/loop.h"
#include "sys/paths.h"
#include "sys/service.h"
#include "task/list.h"

/* clang-format off */
static const JobRow *const jobs[] = {
    &activity_summary_job,
    &backup_audit_job,
    &backup_cleanup_job,
    &backup_schedule_job,
    &backup_tracking_sweep_job,
    &conversion_job,
    &host_conditions_job,
    &restic_site_watch_job,
    &restic_upkeep_job,
    &shutdown_service_job,
    &stats_recorder_job,
    &task_list_job,
    &update_service_job,
};
/* clang-format on */

int
main(int argc, char **argv)
{
    if (argc > 1 && strcmp(argv[1], "probe") == 0) { /* see storage/probe.h */
        return storage_probe_main(argv[2]);
    }
    if (!q_service_takes_no_words(argc, argv)) {
        return Q_USAGE_STATUS;
    }

    g_autoptr(GError) error = NULL;

    q_raise_file_limit();
    q_log_init("quorate-schedd");
    q_log_never_block();
    g_autoptr(QFileLock) lock = q_service_lock("schedd", &error);
    if (lock == NULL) {
        q_err("cannot start: %s", error->message);
        return EXIT_FAILURE;
    }
    cfs_read_cache_enable(Q_CFS_SOCKET);
    Runner *runner = runner_new("quorate-schedd", Q_CFS_SOCKET);
    for (size_t i = 0; i < G_N_ELEMENTS(jobs); i++) {
        runner_add(runner, jobs[i], NULL);
    }
    stats_sampler_add_jobs(runner);
    replication_schedule_new(runner); /* as long as the process */
    notify_service_add(runner, runner_add(runner, &monitor_observer_job, NULL));
    guest_facts_publish(runner, "quorate-schedd");
    static const char *const probe[] = { "/proc/self/exe", "probe", NULL };
    g_autoptr(StorageMonitor) monitor = storage_monitor_new("quorate-schedd", probe);
    runner_start(runner);
    q_notify("READY=1");
    int status = q_loop_run();
    runner_stop(runner);
    return status;
}
