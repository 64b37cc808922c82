/* quorate-watchdogd: feeds the host's watchdog as far as lease holders have promised. */
#include <signal.h>
#include <stdlib.h>
#include <sys/signalfd.h>
#include <unistd.h>
#include "ha/watchdog/watchdog_report.h"
#include "ha/watchdog/watchdog_server.h"
#include "sys/conf.h"
#include "sys/log.h"
#include "sys/paths.h"
#include "sys/realtime.h"
#include "sys/service.h"

enum { PRIORITY = 90 };

int
main(int argc, char **argv)
{
    g_autoptr(GError) error = NULL;
    sigset_t set;

    if (!q_service_takes_no_words(argc, argv)) {
        return Q_USAGE_STATUS;
    }
    q_log_init("quorate-watchdogd");
    sigemptyset(&set);
    sigaddset(&set, SIGTERM);
    sigaddset(&set, SIGINT);
    sigprocmask(SIG_BLOCK, &set, NULL);
    int stop = signalfd(-1, &set, SFD_CLOEXEC);

    /* A second one would take the socket away from the one that feeds the device. */
    g_autoptr(QFileLock) lock = q_service_lock("watchdogd", &error);
    if (stop < 0 || lock == NULL) {
        q_err("cannot start: %s", error != NULL ? error->message : "no signalfd");
        return EXIT_FAILURE;
    }
    g_autofree char *device = q_conf_string("watchdog", "device", "/dev/watchdog");
    WatchdogSettings settings = {
        .socket_path = Q_WATCHDOG_SOCKET,
        .deadlines_path = WATCHDOG_DEADLINES_PATH,
        .holder_path = Q_RUN_DIR "/watchdog-holder",
        .report_path = WATCHDOG_REPORT_PATH,
        .measurement_path = Q_STATE_DIR "/watchdog-test",
        .device_path = device,
        .timeout_s = (int)q_conf_int("watchdog", "timeout", 0),
        .granularity_ms = (int)q_conf_int("watchdog", "granularity_ms", -1),
        .accept_virtual = q_conf_bool("watchdog", "accept_virtual", false),
    };
    q_realtime_enter(PRIORITY);
    if (!watchdog_server_run(&settings, stop, &error)) {
        q_err("%s", error->message);
        return EXIT_FAILURE;
    }
    return EXIT_SUCCESS;
}
