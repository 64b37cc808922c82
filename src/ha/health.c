#include "ha/health.h"
#include <gio/gio.h>
#include <string.h>
#include <sys/socket.h>
#include "base/flow.h"
#include "guest/device/agent.h"
#include "guest/operation/operation.h"
#include "guest/qemu/qmp.h"
#include "ha/probe_path.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/log.h"

enum {
    ANSWER_BYTES = 256,
    SMALL_FILE_BYTES = 65536,
    MONITOR_MS = 3000,
    CARDS_MAX = 32,
    CLIENT_IDLE_MS = 120000, /* then a client of an inactive guest's agent is disconnected */
    CHATTER_BYTES = 4096,    /* what a guest's kernel sends between two looks in answer to them */
};

/* What a guest has done since it was started. */
typedef struct {
    uint64_t disk_bytes; /* read and written */
    uint64_t written_bytes;
    uint64_t sent_bytes; /* what it is sent says nothing of it */
} Activity;

/* One process of a probed service. A new process is a new patient. */
typedef struct {
    int references;   /* the table, and a look under way */
    HaHealth *health; /* NULL: forgotten while a look was under way */
    char *sid;
    uint32_t vmid;
    GuestProcess process;
    HaProbe *probe;
    HaProbeState state;
    bool locked;        /* or unplugged from the network that its probe uses */
    char *why;          /* the last failure */
    bool failed_before; /* the previous check */
    /* Of the current check, if it has failed. */
    char *failed;
    bool
        port_closed; /* the guest's kernel has refused the connection, or closed the agent's port */
    bool no_route;   /* this host could not send the request */
    bool http_error; /* the service has responded, with an error */
    bool fs_frozen;
    bool no_channel;              /* this QEMU was started without the option `agent` */
    bool port_is_serial;          /* QEMU then cannot tell whether the guest has opened it */
    bool has_client;              /* another program is connected to the agent's socket */
    int64_t client_idle_since_ms; /* it has been, and the guest has done nothing; 0: neither */
    bool was_served;              /* the current check has taken the socket from it */
    bool is_trimming;             /* the agent may still be busy with that */
    bool has_responded;           /* to any check of this process */
    bool lacks_agent;             /* as it was last logged */
    /* Something on this node blocks the probe now, or did so at the previous check. */
    bool is_blocked, was_blocked;
    GInetAddress *source; /* (nullable): this node's address in the last connection */
    char *obstacle;       /* (nullable): what does, as it was last logged */
    /* Bit N stands for netN with link_down. The probe does not need a NIC without which it has
     * passed. */
    uint32_t down_nics, down_nics_at_begin, unneeded_nics;
    uint32_t lost_nics;   /* of the current check, if it has failed */
    Activity before, now; /* at the last two failed looks; the thread of a look sets the second */
} Patient;

struct HaHealth {
    void (*news)(gpointer data);
    gpointer data;
    const GuestWatch *watch;
    GHashTable *patients; /* sid -> Patient */
};

static void
patient_unref(gpointer data)
{
    Patient *patient = data;

    if (--patient->references > 0) {
        return;
    }
    ha_probe_free(patient->probe);
    g_free(patient->sid);
    g_free(patient->why);
    g_free(patient->failed);
    g_free(patient->obstacle);
    g_clear_object(&patient->source);
    g_free(patient);
}

static void
forget(gpointer data)
{
    ((Patient *)data)->health = NULL;
    patient_unref(data);
}

/* ------------------------------------------------------------------ what a look says */

/* What a guest sends, its tap receives. */
static uint64_t
sent_bytes(uint32_t vmid)
{
    uint64_t sum = 0;

    for (int card = 0; card < CARDS_MAX; card++) {
        g_autofree char *path =
            g_strdup_printf("/sys/class/net/tap%ui%d/statistics/rx_bytes", vmid, card);
        g_autofree char *text = q_file_read(path, SMALL_FILE_BYTES, NULL, NULL);
        sum += text != NULL ? g_ascii_strtoull(text, NULL, 10) : 0;
    }
    return sum;
}

/* By QEMU's count: the kernel's also has what QEMU itself reads and writes, for our very questions.
 * @activity is untouched if it does not answer. */
static void
read_disk_bytes(uint32_t vmid, Activity *activity)
{
    g_autoptr(Qmp) qmp = qmp_connect(vmid, MONITOR_MS, NULL);
    g_autoptr(JsonNode) answer =
        qmp != NULL ? qmp_command(qmp, "query-blockstats", NULL, MONITOR_MS, NULL) : NULL;

    if (answer == NULL || !JSON_NODE_HOLDS_ARRAY(answer)) {
        return;
    }
    JsonArray *disks = json_node_get_array(answer);
    activity->disk_bytes = activity->written_bytes = 0;
    for (guint i = 0; i < json_array_get_length(disks); i++) {
        JsonObject *stats = q_json_object(json_array_get_object_element(disks, i), "stats");
        activity->disk_bytes += q_json_int(stats, "rd_bytes", 0) + q_json_int(stats, "wr_bytes", 0);
        activity->written_bytes += q_json_int(stats, "wr_bytes", 0);
    }
}

static bool
is_sick(const Patient *patient)
{
    return ha_probe_state_is_unhealthy(&patient->state, patient->probe);
}

static HaGuestState
guest_state(const Patient *patient)
{
    return ha_probe_guest_state(
        guest_watch_state(patient->health->watch, patient->vmid, &patient->process),
        patient->locked);
}

/* @why (transfer full): what was wrong; NULL: it has answered. */
static void
looked(Patient *patient, HaCheckResult result, char *why)
{
    HaHealth *health = patient->health;
    bool ready = patient->state.ready, sick = is_sick(patient);

    if (health == NULL || health->watch == NULL) {
        g_free(why);
        return;
    }
    ha_probe_state_update(&patient->state, patient->probe, guest_state(patient), q_clock_boot_ms());
    bool counts = ha_probe_state_end_check(&patient->state, patient->probe, result);
    if (why != NULL) {
        g_free(patient->why);
        patient->why = why;
        q_debug("%s: %s%s", patient->sid, why, counts ? "" : " (ignored)");
    }
    if (ready != patient->state.ready || sick != is_sick(patient)) {
        health->news(health->data);
    }
}

/* Returns: (transfer full) (nullable): as ha_probe_obstacle() */
static char *
find_obstacle(const Patient *patient)
{
    if (patient->no_route || patient->http_error) {
        return NULL;
    }
    if (patient->lost_nics != 0) {
        return g_strdup_printf("net%d has link_down", g_bit_nth_lsf(patient->lost_nics, -1));
    }
    char *obstacle = ha_probe_obstacle(patient->vmid, patient->probe);
    /* A node that has lost its address in the VM's network still has its default route. */
    if (obstacle == NULL && !patient->port_closed && patient->source != NULL
        && !ha_probe_is_sent_from(patient->probe, patient->source)) {
        return g_strdup_printf("this node's route to %s has changed", patient->probe->address);
    }
    return obstacle;
}

static void
check_path(Patient *patient)
{
    g_autofree char *obstacle = find_obstacle(patient);

    patient->was_blocked = patient->is_blocked;
    patient->is_blocked = obstacle != NULL;
    if (obstacle != NULL
        && (!patient->was_blocked || g_strcmp0(obstacle, patient->obstacle) != 0)) {
        q_warn("VM %u: the health probe does not count, because %s", patient->vmid, obstacle);
    }
    g_free(patient->obstacle);
    patient->obstacle = g_steal_pointer(&obstacle);
}

static void
read_activity(GTask *task, gpointer source, gpointer data, GCancellable *cancellable)
{
    Patient *patient = data;

    patient->fs_frozen = operation_has_effect(patient->vmid, EFFECT_FROZEN);
    patient->now.sent_bytes =
        patient->probe->quiet || patient->probe->type == HA_PROBE_AGENT || !patient->has_responded
            ? sent_bytes(patient->vmid)
            : 0;
    read_disk_bytes(patient->vmid, &patient->now);
    if (patient->probe->type == HA_PROBE_AGENT) {
        patient->port_closed = !guest_agent_port_is_open(patient->vmid);
        patient->has_client = !patient->port_closed && guest_agent_has_client(patient->vmid);
        patient->is_trimming = !patient->port_closed && patient->has_responded
                               && qmp_agent_may_be_trimming(patient->vmid);
        patient->port_is_serial =
            !patient->has_responded && guest_agent_port_is_serial(patient->vmid);
    } else if (patient->probe->address != NULL) {
        bool had_route = !patient->no_route;

        patient->no_route = !ha_probe_has_route(patient->probe);
        if (patient->no_route && had_route) {
            q_warn("VM %u: this node has no route to %s, so the health probe does not count",
                   patient->vmid, patient->probe->address);
        }
        check_path(patient);
    }
    g_task_return_boolean(task, true);
}

/* A4: a guest without an agent cannot respond, and a restart would not give it one. A guest that
 * has neither written nor sent anything has not booted, so its failed checks count.
 * Returns: (nullable): why no agent could have responded */
static const char *
why_no_agent(const Patient *patient)
{
    bool has_booted = patient->now.written_bytes > 0 || patient->now.sent_bytes > CHATTER_BYTES;

    if (patient->probe->type == HA_PROBE_AGENT && patient->has_client && !patient->was_served) {
        return "another program is connected to the agent's socket";
    }
    if (patient->probe->type == HA_PROBE_AGENT && patient->is_trimming) {
        return "the agent is trimming the guest's file systems";
    }
    if (patient->probe->type != HA_PROBE_AGENT || patient->has_responded) {
        return NULL;
    }
    if (patient->no_channel) {
        return "the VM was started without the option 'agent'";
    }
    return (patient->port_closed || patient->port_is_serial) && has_booted
               ? "the guest has not started an agent"
               : NULL;
}

static void
log_missing_agent(Patient *patient)
{
    const char *why = why_no_agent(patient);

    if (why != NULL && !patient->lacks_agent && patient->state.grace_left_ms == 0) {
        q_warn("VM %u: the health probe does not count, because %s", patient->vmid, why);
        patient->lacks_agent = true;
    }
}

static bool
is_active(const Patient *patient)
{
    return patient->now.disk_bytes != patient->before.disk_bytes
           || patient->now.sent_bytes > patient->before.sent_bytes + CHATTER_BYTES;
}

static void
track_client(Patient *patient)
{
    if (!patient->has_client || patient->fs_frozen || patient->is_trimming || is_active(patient)) {
        patient->client_idle_since_ms = 0;
    } else if (patient->client_idle_since_ms == 0) {
        patient->client_idle_since_ms = q_clock_boot_ms();
    }
}

static HaCheckResult
classify_failure(const Patient *patient)
{
    const Activity *before = &patient->before, *now = &patient->now;
    /* Activity is read only after a failure, so the first of a series has nothing to compare. */
    bool writes = patient->failed_before && now->written_bytes != before->written_bytes;

    /* A rule that was removed a moment ago may still have blocked this check. */
    if (patient->fs_frozen || patient->no_route || patient->is_blocked || patient->was_blocked
        || (patient->probe->quiet && is_active(patient)) || why_no_agent(patient) != NULL) {
        return HA_CHECK_IGNORED;
    }
    return !patient->http_error && (patient->port_closed || writes) ? HA_CHECK_SERVICE_DOWN
                                                                    : HA_CHECK_FAILED;
}

static void
on_activity(GObject *source, GAsyncResult *result, gpointer data)
{
    Patient *patient = data;

    looked(patient, classify_failure(patient), g_steal_pointer(&patient->failed));
    log_missing_agent(patient);
    track_client(patient);
    patient->before = patient->now;
    patient->failed_before = true;
    patient_unref(patient);
}

/* @why (transfer full): NULL: it has answered. Takes over the caller's reference. */
static void
look_is_over(Patient *patient, char *why)
{
    if (why == NULL) {
        patient->failed_before = patient->is_blocked = false;
        patient->has_responded = true;
        patient->client_idle_since_ms = 0;
        patient->unneeded_nics = patient->down_nics & patient->down_nics_at_begin;
        looked(patient, HA_CHECK_PASSED, NULL);
        patient_unref(patient);
        return;
    }
    g_autoptr(GTask) task = g_task_new(NULL, NULL, on_activity, patient);
    patient->failed = why;
    patient->lost_nics =
        (patient->down_nics | patient->down_nics_at_begin) & ~patient->unneeded_nics;
    g_task_set_task_data(task, patient, NULL);
    g_task_run_in_thread(task, read_activity);
}

/* ------------------------------------------------------------------ the looks */

static bool
ping_agent(Patient *patient, GError **error)
{
    int timeout_ms = patient->probe->timeout_s * 1000;

    patient->was_served = false;
    /* A client that waits for a hung guest would block the probe for ever. */
    if (patient->client_idle_since_ms != 0
        && q_clock_boot_ms() - patient->client_idle_since_ms >= CLIENT_IDLE_MS) {
        q_warn(
            "VM %u: disconnecting a program from the agent's socket, to probe the inactive guest",
            patient->vmid);
        return guest_agent_ping_exclusively(patient->vmid, timeout_ms, &patient->was_served, error);
    }
    g_autoptr(JsonNode) answer =
        qmp_agent(patient->vmid, "guest-ping", NULL, true, timeout_ms, error);
    return answer != NULL;
}

static void
ask_agent(GTask *task, gpointer source, gpointer patient, GCancellable *cancellable)
{
    GError *error = NULL;

    if (ping_agent(patient, &error)) {
        g_task_return_boolean(task, true);
    } else {
        g_task_return_error(task, error);
    }
}

static void
on_agent(GObject *source, GAsyncResult *result, gpointer data)
{
    Patient *patient = data;
    g_autoptr(GError) error = NULL;
    bool has_passed = g_task_propagate_boolean(G_TASK(result), &error);

    patient->no_channel = g_error_matches(error, Q_ERROR, Q_ERROR_NOT_FOUND);
    look_is_over(patient, has_passed ? NULL : g_strdup(error->message));
}

/* One question over the network, from connect to the first line of the answer. */
typedef struct {
    Patient *patient;
    GSocketConnection *connection;
    char buffer[ANSWER_BYTES];
    char *request;
} Question;

static void
question_done(Question *question, char *why)
{
    look_is_over(question->patient, why);
    g_clear_object(&question->connection); /* closes it */
    g_free(question->request);
    g_free(question);
}

static char *
network_fault(const Patient *patient, const GError *error)
{
    return g_strdup_printf("%s probe of %s port %d: %s", ha_probe_type_name(patient->probe->type),
                           patient->probe->address, patient->probe->port, error->message);
}

static void
on_answer(GObject *source, GAsyncResult *result, gpointer data)
{
    Question *question = data;
    g_autoptr(GError) error = NULL;
    gssize length = g_input_stream_read_finish(G_INPUT_STREAM(source), result, &error);

    if (length < 0) {
        question_done(question, network_fault(question->patient, error));
        return;
    }
    question->buffer[MIN(length, ANSWER_BYTES - 1)] = '\0';
    const char *blank =
        g_str_has_prefix(question->buffer, "HTTP/") ? strchr(question->buffer, ' ') : NULL;
    int64_t status = blank != NULL ? g_ascii_strtoll(blank, NULL, 10) : 0;
    if (status >= 100 && status < 400) {
        question_done(question, NULL);
        return;
    }
    const HaProbe *probe = question->patient->probe;
    question->patient->http_error = status > 0;
    question_done(question, status > 0
                                ? g_strdup_printf("http probe of %s port %d: status %d",
                                                  probe->address, probe->port, (int)status)
                                : g_strdup_printf("http probe of %s port %d: no HTTP response",
                                                  probe->address, probe->port));
}

static void
on_asked(GObject *source, GAsyncResult *result, gpointer data)
{
    Question *question = data;
    g_autoptr(GError) error = NULL;

    if (!g_output_stream_write_all_finish(G_OUTPUT_STREAM(source), result, NULL, &error)) {
        question_done(question, network_fault(question->patient, error));
        return;
    }
    g_input_stream_read_async(g_io_stream_get_input_stream(G_IO_STREAM(question->connection)),
                              question->buffer, ANSWER_BYTES - 1, G_PRIORITY_DEFAULT, NULL,
                              on_answer, question);
}

static void
on_network_connected(GObject *source, GAsyncResult *result, gpointer data)
{
    Question *question = data;
    g_autoptr(GError) error = NULL;
    const HaProbe *probe = question->patient->probe;

    question->connection =
        g_socket_client_connect_to_host_finish(G_SOCKET_CLIENT(source), result, &error);
    if (question->connection == NULL) {
        question->patient->port_closed =
            g_error_matches(error, G_IO_ERROR, G_IO_ERROR_CONNECTION_REFUSED);
        question_done(question, network_fault(question->patient, error));
        return;
    }
    g_autoptr(GSocketAddress) own =
        g_socket_connection_get_local_address(question->connection, NULL);
    if (own != NULL) {
        g_set_object(&question->patient->source,
                     g_inet_socket_address_get_address(G_INET_SOCKET_ADDRESS(own)));
    }
    if (probe->type == HA_PROBE_TCP) {
        question_done(question, NULL);
        return;
    }
    /* Without brackets around such an address a server says 400. */
    bool v6 = strchr(probe->address, ':') != strrchr(probe->address, ':');
    question->request =
        g_strdup_printf("GET %s HTTP/1.0\r\nHost: %s%s%s\r\nConnection: close\r\n\r\n", probe->path,
                        v6 ? "[" : "", probe->address, v6 ? "]" : "");
    g_output_stream_write_all_async(
        g_io_stream_get_output_stream(G_IO_STREAM(question->connection)), question->request,
        strlen(question->request), G_PRIORITY_DEFAULT, NULL, on_asked, question);
}

/* The firewall recognizes a probe by this mark. */
static void
mark_socket(GSocketClient *client, GSocketClientEvent event, GSocketConnectable *target,
            GIOStream *connection, gpointer data)
{
    if (event == G_SOCKET_CLIENT_CONNECTING) {
        g_socket_set_option(g_socket_connection_get_socket(G_SOCKET_CONNECTION(connection)),
                            SOL_SOCKET, SO_MARK, FLOW_PROBE_MARK, NULL);
    }
}

static void
ask_network(Patient *patient)
{
    g_autoptr(GSocketClient) client = g_socket_client_new();
    Question *question = g_new0(Question, 1);

    question->patient = patient;
    g_socket_client_set_timeout(client, (guint)patient->probe->timeout_s); /* of each step */
    g_socket_client_set_enable_proxy(client, FALSE);
    g_signal_connect(client, "event", G_CALLBACK(mark_socket), NULL);
    g_socket_client_connect_to_host_async(client, patient->probe->address,
                                          (guint16)patient->probe->port, NULL, on_network_connected,
                                          question);
}

static void
look(Patient *patient)
{
    if (patient->probe->type == HA_PROBE_PANIC) {
        looked(patient, HA_CHECK_PASSED, NULL); /* a panic is part of the guest's state */
        return;
    }
    patient->port_closed = patient->http_error = false;
    patient->down_nics_at_begin = patient->down_nics;
    patient->references++;
    if (patient->probe->type != HA_PROBE_AGENT) {
        ask_network(patient);
        return;
    }
    g_autoptr(GTask) task = g_task_new(NULL, NULL, on_agent, patient);
    g_task_set_task_data(task, patient, NULL);
    g_task_run_in_thread(task, ask_agent);
}

/* ------------------------------------------------------------------ who is looked at */

static bool
same_probe(const HaProbe *a, const HaProbe *b)
{
    return a->type == b->type && a->port == b->port && a->interval_s == b->interval_s
           && a->timeout_s == b->timeout_s && a->failures == b->failures && a->grace_s == b->grace_s
           && a->quiet == b->quiet && g_strcmp0(a->address, b->address) == 0
           && g_strcmp0(a->path, b->path) == 0;
}

static Patient *
admit(HaHealth *health, const HaConfig *config)
{
    Patient *patient = g_hash_table_lookup(health->patients, config->sid);
    GuestProcess process;
    uint32_t vmid = ha_sid_vmid(config->sid);

    if (!guest_process(vmid, &process)) {
        return NULL;
    }
    bool is_known = patient != NULL && patient->process.start_ticks == process.start_ticks;
    if (is_known && same_probe(patient->probe, config->probe)) {
        return patient;
    }
    bool has_agent = is_known && patient->has_responded && patient->probe->type == HA_PROBE_AGENT;
    patient = g_new0(Patient, 1);
    patient->has_responded = has_agent && config->probe->type == HA_PROBE_AGENT;
    patient->references = 1;
    patient->health = health;
    patient->sid = g_strdup(config->sid);
    patient->vmid = vmid;
    patient->process = process;
    patient->probe = ha_probe_copy(config->probe);
    patient->state = ha_probe_state_new(patient->probe, guest_state(patient), q_clock_boot_ms());
    g_hash_table_replace(health->patients, patient->sid, patient);
    return patient;
}

static void
tell(const Patient *patient, HaLocal *local)
{
    if (is_sick(patient)) {
        if (local->sick == NULL) {
            local->sick = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
        }
        g_hash_table_insert(local->sick, g_strdup(patient->sid),
                            g_strdup(patient->state.guest.phase == HA_GUEST_PANICKED
                                         ? "the guest's kernel has panicked"
                                         : patient->why));
    } else if (patient->state.ready) {
        if (local->ready == NULL) {
            local->ready = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
        }
        g_hash_table_add(local->ready, g_strdup(patient->sid));
    }
}

void
ha_health_look(HaHealth *health, const HaWorld *world, HaLocal *local)
{
    GHashTableIter iter;
    gpointer sid, value;

    if (health == NULL || health->watch == NULL || world == NULL) {
        return;
    }
    g_hash_table_iter_init(&iter, health->patients);
    while (g_hash_table_iter_next(&iter, &sid, &value)) {
        const HaConfig *config = ha_world_config(world, sid);

        if (!g_hash_table_contains(local->running, sid)
            || (world->error == NULL && (config == NULL || config->probe == NULL))) {
            g_hash_table_iter_remove(&iter);
        }
    }
    g_hash_table_iter_init(&iter, local->running);
    while (g_hash_table_iter_next(&iter, &sid, NULL)) {
        const HaConfig *config = ha_world_config(world, sid);
        Patient *patient = config != NULL && config->probe != NULL && !config->unmanaged
                               ? admit(health, config)
                               : NULL;
        if (patient == NULL) {
            continue;
        }
        patient->down_nics = config->down_nics;
        patient->locked =
            config->lock != NULL || (config->is_unplugged && patient->probe->address != NULL);
        ha_probe_state_update(&patient->state, patient->probe, guest_state(patient),
                              q_clock_boot_ms());
        if (ha_probe_state_begin_check(&patient->state, patient->probe)) {
            look(patient);
        }
        tell(patient, local);
    }
}

void
ha_health_set_watch(HaHealth *health, const GuestWatch *watch)
{
    health->watch = watch;
}

HaHealth *
ha_health_new(void (*news)(gpointer data), gpointer data)
{
    HaHealth *health = g_new0(HaHealth, 1);

    health->news = news;
    health->data = data;
    health->patients = g_hash_table_new_full(g_str_hash, g_str_equal, NULL, forget);
    return health;
}

void
ha_health_free(HaHealth *health)
{
    if (health != NULL) {
        g_hash_table_unref(health->patients);
        g_free(health);
    }
}
