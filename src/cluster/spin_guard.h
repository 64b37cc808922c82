#pragma once
#include <glib.h>
#include <sys/types.h>

/*
 * Takes real-time priority and CPU pinning away from Corosync's main thread while it busy-waits.
 *
 * That thread polls without sleeping while a new ring synchronizes and a client's request is
 * pending. At real-time priority it starves whatever shares its CPU, including the threads that
 * deliver the packets it waits for. The ring then fails, and the next one busy-waits again.
 */
typedef struct SpinGuard SpinGuard;

/**
 * spin_guard_start:
 * @pid: a Corosync that accepts clients; threads that it starts later could inherit a lost priority
 * @state_path: on a tmpfs; lets the next guard restore a priority that this one took away
 *
 * Starts a thread at the highest real-time priority. A thread that busy-waits runs at nice -20 on
 * all CPUs within about 100 ms, and gets its priority and pinning back after half a second of calm.
 * On a host with one CPU it never has real-time priority. A thread without one is left alone.
 */
SpinGuard *spin_guard_start(pid_t pid, const char *state_path);

/** spin_guard_stop: leaves the watched thread without real-time priority until the next guard. */
void spin_guard_stop(SpinGuard *guard);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(SpinGuard, spin_guard_stop)
