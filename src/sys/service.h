#pragma once
#include "base/error.h"
#include "sys/file.h"

/*
 * The node's supervisor: systemd where it runs, else the supervisor of a lab host, which listens on
 * /run/lab/init (SOCK_SEQPACKET, one text request a message: "start NAME", "stop NAME",
 * "restart NAME", "state NAME"; answered "ok running", "ok stopped" or "error WHY" when done).
 * NAME is the unit without ".service": "corosync", "quorate-cfsd".
 */
bool q_service_start(const char *name, GError **error);
bool q_service_stop(const char *name, GError **error);
bool q_service_restart(const char *name, GError **error);
bool q_service_reload(const char *name, GError **error); /* or restart, where that is not known */
void q_service_kill(const char *name);    /* SIGKILL, if it runs; its unit may start it again */
bool q_service_running(const char *name); /* false also if nobody can tell */
bool q_service_has_systemd(void);

/**
 * q_service_takes_no_words: whether a daemon was started as its unit does it, without arguments
 *
 * Else it says on standard error how it is started, and main() returns Q_USAGE_STATUS: somebody who
 * tries `quorate-apid --help` on a node in service must not start a second one.
 */
bool q_service_takes_no_words(int argc, char **argv);

enum { Q_USAGE_STATUS = 255 };

/** q_service_lock: what a daemon does first: makes the folder of the sockets, for root and group
 *  www-data, and takes NAME.lock in it. A second one would take the socket away from the one that
 *  serves. Errors: Q_ERROR_BUSY: it runs, still after 2 s */
QFileLock *q_service_lock(const char *name, GError **error);

typedef enum { Q_HOST_STAYS, Q_HOST_REBOOTS, Q_HOST_POWERS_OFF } QHostPlan;

/** q_service_host_plan: what a daemon that is told to end asks: does the host go down with it? By
 *  the jobs that systemd has queued; at most 6 s. A lab host says it to quorate-lrmd itself. */
QHostPlan q_service_host_plan(void);
QHostPlan q_service_ask_plan(const char *systemctl, const char *nologin); /* the same, for tests */
QHostPlan q_service_parse_jobs(const char *jobs); /* "71 reboot.target start waiting", lines */
QHostPlan q_service_parse_kind(const char *kind); /* "reboot", "poweroff", …; unknown: it stays */

/** q_service_has_stop_job: systemd is stopping @unit, rather than restarting it; at most 2 s.
 *  false if that is not known, as on a lab host. */
bool q_service_has_stop_job(const char *unit);

/** q_machine_end: shuts this machine down in order, or starts it anew; answers before that happens.
 */
bool q_machine_end(bool reboot, GError **error);

/**
 * q_notify:
 * @state: "READY=1", "STATUS=…", "WATCHDOG=1", "STOPPING=1" (sd_notify(3))
 *
 * Tells the supervisor through $NOTIFY_SOCKET; without one it does nothing.
 */
void q_notify(const char *state);
