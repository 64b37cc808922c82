#pragma once
#include "base/json.h"

/*
 * QEMU's machine protocol, in short conversations: connect, a few commands, free. A guest has four
 * monitors, each serves one client at a time: VMID.qmp is left to users and their tools,
 * VMID.qmp-own is for these conversations, VMID.qmp-events for the one that watches
 * (guest/node/watch.h), VMID.qmp-fence for the LRM (guest/qemu/qmp_fence.h).
 *
 * Without a connection (NULL) commands fail with Q_ERROR_IO, and so does qmp_event(), after its
 * time.
 */
typedef struct Qmp Qmp;

#define QMP_CONNECT_MS 5000
#define QMP_COMMAND_MS 10000

/** qmp_connect: @timeout_ms also covers the wait for another conversation to end.
 *  Errors: Q_ERROR_NOT_FOUND (no socket: does not run), Q_ERROR_TIMEOUT, Q_ERROR_IO */
Qmp *qmp_connect(uint32_t vmid, int timeout_ms, GError **error);

/** qmp_connect_urgent: a conversation that goes on while QEMU itself stands still, with the few
 *  commands that it takes then ("out of band"), on the monitor VMID.qmp-urgent. Only a guest that
 *  may come ahead of its memory has that. */
Qmp *qmp_connect_urgent(uint32_t vmid, GError **error);

/** qmp_connect_helper: to the monitor run_dir/VMID.@kind of a qemu-storage-daemon. */
Qmp *qmp_connect_helper(uint32_t vmid, const char *kind, GError **error);

/** qmp_yield: leaves the monitor of qmp_connect() to others for @pause_ms. Events are lost. */
bool qmp_yield(Qmp *qmp, int pause_ms, int timeout_ms, GError **error);
void qmp_free(Qmp *qmp);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Qmp, qmp_free)

/**
 * qmp_command:
 * @arguments: (transfer full) (nullable)
 *
 * Returns: (transfer full): what QEMU returned; %NULL with Q_ERROR_IO and QEMU's own words, or
 *   Q_ERROR_TIMEOUT, after which the conversation is over
 */
JsonNode *qmp_command(Qmp *qmp, const char *command, JsonObject *arguments, int timeout_ms,
                      GError **error);

/** qmp_do: as qmp_command(), for those who only ask whether it worked. */
bool qmp_do(Qmp *qmp, const char *command, JsonObject *arguments, int timeout_ms, GError **error);

/** qmp_command_long: for a command whose work grows with a disk or with memory. It times out only
 *  when QEMU has done no I/O for @stall_ms. */
JsonNode *qmp_command_long(Qmp *qmp, const char *command, JsonObject *arguments, int stall_ms,
                           GError **error);
bool qmp_do_long(Qmp *qmp, const char *command, JsonObject *arguments, int stall_ms,
                 GError **error);
uint64_t qmp_progress(const Qmp *qmp); /* q_progress_of_process() of its QEMU */

/** qmp_status: (transfer full): "running", "paused", … */
char *qmp_status(Qmp *qmp, int timeout_ms, GError **error);

/** guest_qmp_status: (transfer full): "running", "paused", "shutdown", …; "stopped" without
 *  process; NULL with an error if QEMU does not answer within 3 s. */
char *guest_qmp_status(uint32_t vmid, GError **error);

/** qmp_device_property: (transfer full): of the device @id; NULL if QEMU does not tell */
JsonNode *qmp_device_property(Qmp *qmp, const char *id, const char *property, int timeout_ms);

/** qmp_let_run: `cont`, also just after a migration has ended or was cancelled, when QEMU still has
 *  to end it. A VM whose disks need a check first stays paused, and guest/node/fault_watch.h
 *  resumes it. */
bool qmp_let_run(Qmp *qmp, GError **error);

/** qmp_human: a command of the human monitor, where the machine protocol has none.
 *  Returns: false with what QEMU printed, which it does only to complain */
bool qmp_human(Qmp *qmp, GError **error, const char *format, ...) G_GNUC_PRINTF(3, 4);

/** qmp_give_fd: QEMU gets a descriptor of its own for @fd's file, known as @name ("fd:NAME"). */
bool qmp_give_fd(Qmp *qmp, const char *name, int fd, GError **error);

/** qmp_event: the next event of this conversation, also one that came during a command.
 *  Returns: (transfer full); NULL with Q_ERROR_TIMEOUT if there is none (the conversation goes on),
 *  or Q_ERROR_IO */
JsonObject *qmp_event(Qmp *qmp, int timeout_ms, GError **error);

/** qmp_wake_by_signals: a signal ends the wait for an event early, like its time: for whoever is
 *  told by one what to do next. @qmp (nullable) */
void qmp_wake_by_signals(Qmp *qmp);

/** qmp_agent: one command to the agent in the guest, after a sync. Q_ERROR_UNREACHABLE "QEMU guest
 *  agent is not running" if it does not answer within @timeout_ms. With @answer false, success is
 * to have sent it. */
JsonNode *qmp_agent(uint32_t vmid, const char *command, JsonObject *arguments, bool answer,
                    int timeout_ms, GError **error);

/** qmp_agent_connect: QEMU serves one connection at a time, in the order of their arrival. */
Qmp *qmp_agent_connect(uint32_t vmid, int timeout_ms, GError **error);

/** qmp_agent_sync: Errors: Q_ERROR_TIMEOUT: there is no response, and the connection is open */
bool qmp_agent_sync(Qmp *agent, int timeout_ms, GError **error);

/** qmp_agent_may_be_trimming: the agent does one thing at a time, and a trim can outlast its
 *  caller. True for an hour at most. */
[[nodiscard]] bool qmp_agent_may_be_trimming(uint32_t vmid);

/** qmp_agent_is_silent: the error for that, in the words that clients know. Returns: false */
bool qmp_agent_is_silent(GError **error);

char *qmp_socket_path(uint32_t vmid, const char *kind); /* (transfer full): "qmp-own" */
