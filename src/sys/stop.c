#include "sys/stop.h"
#include <signal.h>

static volatile sig_atomic_t stopped; /* a signal handler has nothing else to write to */
static _Atomic int count;
static int holds;
static struct sigaction old_term, old_int;

static void
on_stop(int number)
{
    stopped = 1;
    count++;
}

void
q_stop_hold(void)
{
    struct sigaction on = { .sa_handler = on_stop };

    if (holds++ == 0) {
        stopped = 0;
        sigaction(SIGTERM, &on, &old_term);
        sigaction(SIGINT, &on, &old_int);
    }
}

void
q_stop_release(void)
{
    if (--holds == 0) {
        sigaction(SIGTERM, &old_term, NULL);
        sigaction(SIGINT, &old_int, NULL);
    }
}

bool
q_stop_is_held(void)
{
    return holds > 0;
}

int
q_stop_count(void)
{
    return count;
}

bool
q_stop_take(void)
{
    bool taken = holds > 0 && stopped != 0;

    if (taken) { /* any other write could undo a signal that has just arrived */
        stopped = 0;
    }
    return taken;
}
