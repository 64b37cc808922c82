#include "cli/pvesr.h"
#include <stdio.h>
#include <string.h>
#include "base/json_fields.h"
#include "base/json_write.h"
#include "api/replication/methods.h"
#include "cfs/client/queries.h"
#include "guest/config/file.h"
#include "replication/replica/copy_list.h"
#include "replication/replica/diverged.h"
#include "replication/state/files.h"
#include "sys/clock.h"
#include "sys/process.h"

static bool
tell_wrong(JsonObject *raw, GError **error)
{
    g_autoptr(CfsClient) cfs = cfs_client_connect("quorate", NULL);
    g_autoptr(GPtrArray) warnings = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GPtrArray) jobs = cfs != NULL ? replication_read_checked(cfs, warnings, NULL) : NULL;

    for (guint i = 0; jobs != NULL && i < warnings->len; i++) {
        fprintf(stderr, "WARN: " REPLICATION_CFG ": %s\n", (char *)warnings->pdata[i]);
    }
    return true;
}

/* Only the VM's node has the state and log of its jobs. @vmid: 0 for this node */
static void
choose_node(JsonObject *raw, uint32_t vmid)
{
    if (json_object_has_member(raw, "node")) {
        return;
    }
    g_autofree char *here = q_node_name();
    g_autoptr(CfsClient) cfs = vmid != 0 ? cfs_client_connect("quorate", NULL) : NULL;
    g_autofree char *owner = cfs != NULL ? guest_find_node(cfs, vmid, NULL) : NULL;
    bool is_elsewhere = owner != NULL && strcmp(owner, here) != 0;
    g_autoptr(GHashTable) online = is_elsewhere ? cfs_online_nodes(cfs) : NULL;
    bool is_online = online != NULL && g_hash_table_contains(online, owner);

    if (is_elsewhere && !is_online) {
        fprintf(stderr, "WARN: VM %u is on node '%s', which is offline; see: pvesr copies %u\n",
                vmid, owner, vmid);
    }
    json_object_set_string_member(raw, "node", is_online ? owner : here);
}

static bool
find_job_node(JsonObject *raw, GError **error)
{
    uint32_t vmid = 0;

    g_free(replication_id_parse(q_json_string(raw, "id", ""), &vmid, NULL));
    choose_node(raw, vmid);
    return true;
}

static bool
prepare_status(JsonObject *raw, GError **error)
{
    guint64 vmid = 0;

    g_ascii_string_to_unsigned(q_json_string(raw, "guest", ""), 10, 1, G_MAXUINT32, &vmid, NULL);
    choose_node(raw, (uint32_t)vmid);
    return tell_wrong(raw, error);
}

static int
show_jobs(const CliCall *call, JsonNode *answer)
{
    JsonArray *rows = json_node_get_array(answer);

    if (call->header) {
        printf("%-20s %-20s %10s %5s %8s\n", "JobID", "Target", "Schedule", "Rate", "Enabled");
    }
    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        g_autofree char *target = g_strconcat("local/", q_json_string(row, "target", ""), NULL);
        g_autofree char *rate =
            json_object_has_member(row, "rate")
                ? g_strdup_printf("%g", json_object_get_double_member(row, "rate"))
                : g_strdup("-");

        printf("%-20s %-20s %10s %5s %8s\n", q_json_string(row, "id", ""), target,
               q_json_string(row, "schedule", "*/15"), rate,
               q_json_bool(row, "disable", false) ? "no" : "yes");
    }
    return 0;
}

static char *
time_text(int64_t at_s)
{
    g_autoptr(GDateTime) time = at_s > 0 ? g_date_time_new_from_unix_local(at_s) : NULL;

    return time != NULL ? g_date_time_format(time, "%Y-%m-%d_%H:%M:%S") : g_strdup("-");
}

/* The guest has gone on elsewhere, so no row is about them. */
static void
tell_diverged(const CliCall *call)
{
    g_autofree char *here = q_node_name();
    g_autoptr(JsonArray) sets =
        strcmp(q_json_string(call->given, "node", here), here) == 0 ? diverged_list() : NULL;
    const char *guest = q_json_string(call->given, "guest", NULL);

    fflush(stdout);
    for (guint i = 0; sets != NULL && i < json_array_get_length(sets); i++) {
        JsonObject *set = json_array_get_object_element(sets, i);
        g_autofree char *time = time_text(q_json_int(set, "time", 0));

        if (guest != NULL && g_ascii_strtoll(guest, NULL, 10) != q_json_int(set, "vmid", 0)) {
            continue;
        }
        fprintf(stderr,
                "WARN: data of VM %" G_GINT64_FORMAT " that only this node had was set aside at %s "
                "as %s: pvesr diverged list|export|restore|discard\n",
                q_json_int(set, "vmid", 0), time, q_json_string(set, "name", ""));
    }
}

static const char *
idle_text(JsonObject *row)
{
    bool is_ok = strcmp(q_json_string(row, "state", "ok"), "ok") == 0;

    return q_json_string(row, "replica-problem", is_ok ? "OK" : "waiting for the first run");
}

static char *
state_text(JsonObject *row)
{
    bool running = json_object_has_member(row, "pid");
    const char *reason = q_json_string(row, "sync-reason", NULL);

    if (reason == NULL) {
        return g_strdup(q_json_bool(row, "in-sync", false) ? "OK, in sync"
                        : running                          ? "SYNCING"
                                  : q_json_string(row, "error", idle_text(row)));
    }
    g_autofree char *since = time_text(q_json_int(row, "sync-since", 0));
    const char *detail = q_json_string(row, running ? "progress" : "error", NULL);
    bool has_since = json_object_has_member(row, "sync-since");
    bool has_detail = detail != NULL && strstr(detail, reason) == NULL;
    return g_strdup_printf("%sout of sync%s%s: %s%s%s", running ? "SYNCING, " : "",
                           has_since ? " since " : "", has_since ? since : "", reason,
                           has_detail ? "; " : "", has_detail ? detail : "");
}

static char *
verified_state_text(JsonObject *row)
{
    g_autofree char *state = state_text(row);
    const char *problem = q_json_string(row, "verify-error", NULL);
    const char *not_durable = q_json_string(row, "not-durable", NULL);

    if (not_durable != NULL) {
        g_autofree char *plain = g_steal_pointer(&state);

        state = g_strdup_printf("%s; the target is not durable: %s", plain, not_durable);
    }
    return g_strjoin("; ", state,
                     problem != NULL && strstr(state, problem) == NULL ? problem : NULL, NULL);
}

static void
mention_other_jobs(const CliCall *call, guint shown)
{
    bool is_chosen =
        json_object_has_member(call->given, "all") || json_object_has_member(call->given, "guest");
    g_autoptr(CfsClient) cfs = !is_chosen ? cfs_client_connect("quorate", NULL) : NULL;
    g_autoptr(GPtrArray) jobs = cfs != NULL ? replication_read_jobs(cfs, NULL) : NULL;

    if (jobs != NULL && jobs->len > shown) {
        fprintf(stderr, "For the jobs of VMs on other nodes, run: pvesr status --all\n");
    }
}

static int
show_status(const CliCall *call, JsonNode *answer)
{
    static const char form[] = "%-10s %-10s %-20s %20s %20s %10s %10s %s\n";
    JsonArray *rows = json_node_get_array(answer);
    int64_t now_s = q_clock_wall_s();

    if (call->header) {
        printf(form, "JobID", "Enabled", "Target", "LastSync", "NextSync", "Duration", "FailCount",
               "State");
    }
    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        int64_t next_s = q_json_int(row, "next_sync", 0);
        g_autofree char *target = g_strconcat("local/", q_json_string(row, "target", ""), NULL);
        g_autofree char *last = time_text(q_json_int(row, "last_sync", 0));
        g_autofree char *next =
            next_s > 0 && next_s <= now_s ? g_strdup("pending") : time_text(next_s);
        g_autofree char *duration =
            json_object_has_member(row, "duration")
                ? g_strdup_printf("%g", json_object_get_double_member(row, "duration"))
                : g_strdup("-");
        g_autofree char *fails =
            g_strdup_printf("%" G_GINT64_FORMAT, q_json_int(row, "fail_count", 0));
        g_autofree char *state = verified_state_text(row);

        printf(form, q_json_string(row, "id", ""),
               q_json_bool(row, "disable", false) ? "No" : "Yes", target, last, next, duration,
               fails, state);
    }
    tell_diverged(call);
    mention_other_jobs(call, json_array_get_length(rows));
    return 0;
}

static char *
age_text(int64_t age_s)
{
    if (age_s < 0) {
        return g_strdup("-");
    }
    return g_strdup_printf("%" G_GINT64_FORMAT ":%02d:%02d", age_s / 3600, (int)(age_s / 60 % 60),
                           (int)(age_s % 60));
}

static int
show_copies(const CliCall *call, JsonNode *answer)
{
    static const char form[] = "%-16s %-26s %10s %10s %s\n";
    JsonArray *rows = json_node_get_array(answer);

    if (call->header) {
        printf(form, "Node", "Copy", "Age", "Size", "State");
    }
    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        g_autofree char *age = age_text(q_json_int(row, "age", -1));
        g_autofree char *size = q_size_text((uint64_t)q_json_int(row, "size", 0));
        g_autofree char *seen = time_text(q_json_int(row, "last-seen", 0));
        g_autoptr(GString) state = g_string_new(q_json_string(row, "state", ""));

        if (json_object_has_member(row, "problem")) {
            g_string_append_printf(state, ": %s", q_json_string(row, "problem", ""));
        }
        if (!q_json_bool(row, "online", false)) {
            g_string_append_printf(state, " (offline, last seen %s)", seen);
        }
        printf(form, q_json_string(row, "node", ""),
               q_json_string(row, "name", q_json_string(row, "kind", "")), age, size, state->str);
    }
    return 0;
}

/* A row for each volume, and one for a set that has none yet. */
static int
show_diverged(const CliCall *call, JsonNode *answer)
{
    JsonArray *sets = json_node_get_array(answer), *rows = json_array_new();
    g_autoptr(JsonNode) table = q_json_node_array(rows);

    for (guint i = 0; i < json_array_get_length(sets); i++) {
        JsonObject *set = json_array_get_object_element(sets, i);
        g_autoptr(GPtrArray) volumes = q_json_objects(set, "volumes");

        for (guint k = 0; k < MAX(volumes->len, 1); k++) {
            JsonObject *row = q_json_object_copy(set);

            if (k < volumes->len) {
                JsonObject *volume = volumes->pdata[k];
                g_autofree char *size = q_size_text((uint64_t)q_json_int(volume, "size", 0));

                json_object_set_string_member(row, "disk", q_json_string(volume, "volid", ""));
                json_object_set_string_member(row, "kept as", q_json_string(volume, "kept", ""));
                json_object_set_string_member(row, "size", size);
            }
            json_array_add_object_element(rows, row);
        }
    }
    return cli_show_table(call, table);
}

static int
show_json(const CliCall *call, JsonNode *answer)
{
    g_autofree char *text = q_json_text(answer, Q_JSON_PRETTY);

    printf("%s\n", text);
    return 0;
}

static int
show_log(const CliCall *call, JsonNode *answer)
{
    JsonArray *rows = json_node_get_array(answer);

    for (guint i = 0; i < json_array_get_length(rows); i++) {
        printf("%s\n", q_json_string(json_array_get_object_element(rows, i), "t", ""));
    }
    return 0;
}

static int
show_removal(const CliCall *call, JsonNode *answer)
{
    if (!q_json_bool(call->given, "force", false)) {
        fprintf(stderr, "the job is marked for removal; its node cleans up now, which may take a "
                        "while\n");
    }
    return 0;
}

static bool
find_diverged(JsonObject *raw, GError **error)
{
    const char *name = q_json_string(raw, "name", "");
    const char *node = NULL;

    if (json_object_has_member(raw, "node")) {
        return true;
    }
    if (diverged_vmid(name) == 0) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "expected the name of a set, as pvesr copies shows it");
    }
    g_autoptr(CfsClient) cfs = cfs_client_connect("quorate", error);
    g_autoptr(GPtrArray) copies =
        cfs != NULL ? copy_list_read(cfs, diverged_vmid(name), error) : NULL;
    if (copies == NULL) {
        return false;
    }
    for (guint i = 0; i < copies->len; i++) {
        const Copy *copy = copies->pdata[i];

        if (g_strcmp0(copy->name, name) != 0) {
            continue;
        }
        if (node != NULL) {
            return q_set_error(error, Q_ERROR_CONFLICT,
                               "nodes '%s' and '%s' both have '%s': choose one with --node", node,
                               copy->node, name);
        }
        node = copy->node;
    }
    q_json_set_optional(raw, "node", node);
    return node != NULL
           || q_set_error(error, Q_ERROR_NOT_FOUND, "no node reports diverged data '%s'", name);
}

/* clang-format off */
static const CliCommand commands[] = {
    { "status",           &api_replication_status,       CLI_WORDS(NULL),           CLI_FINDS_NODE, .prepare = prepare_status, .show = show_status },
    { "list",             &api_replication_jobs.list,    CLI_WORDS(NULL),           .prepare = tell_wrong, .show = show_jobs },
    { "read",             &api_replication_jobs.read,    CLI_WORDS("id"),           .show = show_json },
    { "create-local-job", &api_replication_jobs.create,  CLI_WORDS("id", "target"), CLI_FIXED("type", "local") },
    { "update",           &api_replication_jobs.update,  CLI_WORDS("id") },
    { "enable",           &api_replication_jobs.update,  CLI_WORDS("id"),           CLI_FIXED("disable", "0"), .doc = "Enable a replication job." },
    { "disable",          &api_replication_jobs.update,  CLI_WORDS("id"),           CLI_FIXED("disable", "1"), .doc = "Disable a replication job." },
    { "delete",           &api_replication_jobs.remove,  CLI_WORDS("id"),           .show = show_removal },
    { "schedule-now",     &api_replication_schedule_now, CLI_WORDS("id"),           CLI_ON_THIS_NODE, .show = cli_show_nothing },
    { "run",              &api_replication_run,          CLI_WORDS("id") },
    { "verify",           &api_replication_verify,       CLI_WORDS("id"),           CLI_ON_THIS_NODE },
    { "repair",           &api_replication_repair,       CLI_WORDS("id"),           CLI_FINDS_NODE, .prepare = find_job_node, .show = cli_show_nothing },
    { "log",              &api_replication_log,          CLI_WORDS("id"),           CLI_FINDS_NODE, .prepare = find_job_node, .show = show_log },
    { "copies",           &api_replication_copies,       CLI_WORDS("vmid"),         .show = show_copies },
    { "accept-copy",      &api_replication_accept_copy,  CLI_WORDS("vmid") },
    { "diverged list",    &api_replication_diverged,         CLI_COLUMNS("name", "vmid", "time", "exported", "disk", "kept as", "size"), .show = show_diverged },
    { "diverged export",  &api_replication_diverged_export,  CLI_WORDS("name", "directory") },
    { "diverged restore", &api_replication_diverged_restore, CLI_WORDS("name"), CLI_FINDS_NODE, .prepare = find_diverged },
    { "diverged discard", &api_replication_diverged_discard, CLI_WORDS("name") },
    { 0 },
};
/* clang-format on */

const CliProgram cli_pvesr = {
    .name = "pvesr",
    .doc = "Manage the replication of VM disks.",
    .commands = commands,
};
