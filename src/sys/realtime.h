#pragma once
#include <glib.h>
#include <stdbool.h>
#include <sys/types.h>

/**
 * q_realtime_enter:
 * @priority: of SCHED_RR, 1..99
 *
 * For the daemons that a node's safety hangs on (safety.md S17): memory is locked as it is touched,
 * the program's code at once; logging does not block (q_log_never_block()); the process runs before
 * ordinary ones and is the last to be killed for memory. Children get none of it but the last; call
 * q_realtime_leave_child() between fork and exec.
 *
 * What the machine forbids (containers do) is said once in the log and is not fatal.
 */
void q_realtime_enter(int priority);
/** q_realtime_thread: the same priority class for the calling thread: threads do not inherit it. */
void q_realtime_thread(int priority);
void q_realtime_thread_leave(void); /* before a thread returns to a pool */

/** q_realtime_exempt_pools: call before q_realtime_enter(). GLib gives the threads of all its pools
 *  the priority of the thread that created the first pool. */
void q_realtime_exempt_pools(void);

/**
 * q_realtime_share_processor:
 * @partner: pid of a process with which this one speaks all the time
 * @number: chooses the processor; systems that share a machine give different ones
 *
 * In a virtual machine, puts this process and the partner's main thread on one processor. Linux
 * wakes a real-time thread on another processor than the one that wakes it, which costs an exit to
 * the hypervisor there: more than what most messages need otherwise. On hardware nothing is
 * changed.
 *
 * The partner's other threads stay free: Corosync's main thread never sleeps while a ring forms and
 * a client's message waits. Threads of its priority on the same processor, such as those that
 * receive for it, then wait 100 ms for each of their turns, and the ring takes seconds.
 */
void q_realtime_share_processor(pid_t partner, unsigned number);

/**
 * q_realtime_demote:
 *
 * Moves a SCHED_RR thread of another process to the normal scheduling class, with the lowest nice
 * value. Any other thread is left as it is.
 *
 * Returns: whether it was moved
 */
bool q_realtime_demote(pid_t thread);

/**
 * q_session_prioritize:
 *
 * Gives the session that @leader leads about five times the default CPU weight, or the default
 * again. Linux shares CPU time by session (autogroups) only outside the cgroup cpu controller. Does
 * nothing if @leader leads no session.
 */
void q_session_prioritize(pid_t leader, bool high);

void q_realtime_leave_child(void); /* async-signal-safe */
