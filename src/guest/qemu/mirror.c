#include "guest/qemu/mirror.h"
#include <string.h>
#include "base/property_string.h"

bool
mirror_start_job(Qmp *qmp, const char *target, const MirrorOptions *options, GError **error)
{
    g_autofree char *device = g_strconcat("drive-", options->key, NULL);
    g_autoptr(JsonObject) job = q_json_with_string("job-id", options->id);

    json_object_set_string_member(job, "device", device);
    json_object_set_string_member(job, "target", target);
    q_json_set_optional(job, "replaces", options->replaces);
    json_object_set_string_member(job, "sync", options->sync != NULL ? options->sync : "none");
    json_object_set_string_member(job, "copy-mode", "write-blocking");
    json_object_set_boolean_member(job, "auto-dismiss", FALSE);
    json_object_set_string_member(job, "on-source-error", "stop");
    json_object_set_string_member(job, "on-target-error", "stop");
    json_object_set_int_member(job, "speed", options->bytes_s);
    json_object_set_int_member(job, "granularity", options->granule_bytes);
    json_object_set_int_member(job, "buf-size", options->buffer_bytes);
    return qmp_do(qmp, "blockdev-mirror", g_steal_pointer(&job), QMP_COMMAND_MS, error);
}

bool
mirror_start(Qmp *qmp, JsonObject *target, const MirrorOptions *options, GError **error)
{
    g_autofree char *name = g_strdup(q_json_string(target, "node-name", ""));

    return qmp_do(qmp, "blockdev-add", target, QMP_COMMAND_MS, error)
           && mirror_start_job(qmp, name, options, error);
}

GPtrArray *
mirror_list(Qmp *qmp, const char *pattern, GError **error)
{
    g_autoptr(JsonNode) answer = qmp_command(qmp, "query-block-jobs", NULL, QMP_COMMAND_MS, error);
    JsonArray *rows = q_json_rows(answer);
    GPtrArray *jobs =
        answer != NULL ? g_ptr_array_new_with_free_func((GDestroyNotify)json_object_unref) : NULL;

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *job = json_array_get_object_element(rows, i);

        if (q_matches(pattern, q_json_string(job, "device", ""))) {
            g_ptr_array_add(jobs, json_object_ref(job));
        }
    }
    return jobs;
}

bool
mirror_has_status(JsonObject *job, const char *words)
{
    return q_is_word_of(words, q_json_string(job, "status", ""));
}

const char *
mirror_failure(JsonObject *job)
{
    const char *io = q_json_string(job, "io-status", "ok");

    /* Resuming the VM resets the I/O status. The job stays paused, and its target lacks writes. */
    if (strcmp(io, "ok") == 0 && mirror_has_status(job, "standby")
        && q_json_bool(job, "paused", false)
        && q_json_int(job, "offset", 0) < q_json_int(job, "len", 0)) {
        io = "failed";
    }
    return q_json_string(job, "error", strcmp(io, "ok") != 0 ? io : NULL);
}

const char *
mirror_failure_text(JsonObject *job)
{
    const char *failure = mirror_failure(job);

    if (g_strcmp0(failure, "nospace") == 0) {
        return "the storage is full";
    }
    return g_strcmp0(failure, "failed") == 0 ? "I/O error on the old or the new volume" : failure;
}

bool
mirror_is_ready(JsonObject *job)
{
    return mirror_has_status(job, "ready standby") && mirror_failure(job) == NULL;
}

/* query-yank lists the NBD nodes without asking any storage. */
bool
mirror_remove_targets(uint32_t vmid, const char *prefix, GError **error)
{
    g_autoptr(Qmp) qmp = qmp_connect(vmid, QMP_CONNECT_MS, error);
    g_autoptr(JsonNode) instances =
        qmp != NULL ? qmp_command(qmp, "query-yank", NULL, QMP_COMMAND_MS, error) : NULL;
    JsonArray *rows = q_json_rows(instances);

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        const char *name = q_json_string(json_array_get_object_element(rows, i), "node-name", "");

        if (g_str_has_prefix(name, prefix)
            && !qmp_do(qmp, "blockdev-del", q_json_with_string("node-name", name), QMP_COMMAND_MS,
                       error)) {
            return false;
        }
    }
    return instances != NULL;
}
