#pragma once
#include "sys/service.h"

/*
 * A delay lock of systemd-logind (org.freedesktop.login1(5)): who holds it hears of a shutdown
 * before anything on the host is stopped, and keeps it waiting, for InhibitDelayMaxSec at most.
 *
 * It is an early word, not the only one. Nothing is told without logind, of a shutdown that goes
 * past it, or of one whose kind it does not say: the order of the units must do by itself.
 * Nothing here waits; bus and logind may come and go.
 */
typedef struct QLogind QLogind;

/** From the default main loop. @plan: Q_HOST_STAYS: the shutdown that was told of does not come */
typedef void (*QLogindNews)(QHostPlan plan, gpointer data);

/** q_logind_new: @who, @why: for `systemd-inhibit --list`; borrowed for its life.
 *  Returns: (nullable): none on a host without systemd */
QLogind *q_logind_new(const char *who, const char *why, QLogindNews news, gpointer data);
void q_logind_free(QLogind *logind); /* NULL is fine */

/** q_logind_release: the shutdown need not wait for us any more. NULL is fine */
void q_logind_release(QLogind *logind);
