#include <string.h>
#include "base/error_json.h"
#include "base/format_version.h"
#include "base/presence.h"
#include "fuzz.h"
#include "ha/core/model/free_memory.h"
#include "ha/core/model/lrm_waits.h"
#include "monitor/core/acceptances.h"
#include "ops/keys/core/state.h"
#include "ops/shutdown/core/state.h"
#include "ops/update/core/state.h"
#include "replication/core/begin.h"

/* The state that nodes store for each other, or send. A damaged record must not crash a daemon. */

/* clang-format off */
static const char *const seeds[] = {
    "{\"id\":\"i\",\"user\":\"u\",\"starttime\":5,\"timeout\":60,\"deadline\":65,\"wait\":9,\"state\":\"stopping\",\"ha\":\"h\",\"nodes\":{\"a\":{\"boot\":\"b\",\"plain\":false,\"vms\":[{\"vmid\":100,\"name\":\"n\",\"node\":\"a\",\"up\":1,\"down\":2,\"depends\":[101],\"rank\":1}]}}}",
    "{\"boot\":\"b\",\"phase\":\"stopping\",\"request\":{\"id\":\"i\",\"wait\":1},\"lines\":1,\"log\":[{\"n\":1,\"time\":5,\"text\":\"t\"}],\"vms\":[{\"vmid\":100,\"state\":\"stopping\",\"up\":1,\"down\":2,\"rank\":1,\"task\":\"t\"}]}",
    "{\"id\":\"i\",\"user\":\"u\",\"state\":\"running\",\"step\":\"reboot\",\"command\":\"c\",\"timeout\":9,\"nodes\":[\"a\",\"b\"],\"done\":1,\"baseline\":{\"vms\":[100]},\"accepted\":[\"f\"],\"log\":[{\"n\":1,\"time\":5,\"node\":\"a\",\"text\":\"t\"}]}",
    "{\"phase\":\"switch\",\"serial\":3,\"node\":\"a\",\"run\":\"r\",\"config-version\":4,\"key-id\":\"k\",\"missed\":[\"b\"],\"witness-ca\":\"c\"}",
    "{\"volumes\":[{\"volid\":\"s:a\"}],\"absent\":[\"s:b\"],\"serial\":2,\"position\":\"p\",\"session\":\"s\",\"resync\":true,\"keep-for-repair\":\"\",\"received-at\":5}",
    "{\"vm:100\":[{\"kind\":\"retry\",\"why\":\"w\",\"until\":9},{\"kind\":\"kill\",\"overdue\":true}]}",
    "{\"bytes\":1024,\"vms\":[100,101],\"version\":5,\"nodes\":{\"a\":5}}",
    "{\"f653158f09\":{\"kind\":\"k\",\"vmid\":100,\"reason\":\"r\",\"user\":\"u\",\"time\":5,\"via\":\"a\"}}",
    NULL,
};
/* clang-format on */

static void
grow(GPtrArray *more)
{
    g_autoptr(Presence) presence = presence_new("a b", 100);
    g_autoptr(GError) error = g_error_new_literal(Q_ERROR, Q_ERROR_BUSY, "busy");
    g_autoptr(JsonObject) json = q_error_to_json(error);

    presence_note(presence, (const char *const[]){ "one", "two", NULL }, 110, 10);
    presence_note(presence, (const char *const[]){ "one", NULL }, 90, 10);
    char *texts[] = { presence_text(presence), q_json_object_text(json, Q_JSON_COMPACT) };
    for (size_t i = 0; i < G_N_ELEMENTS(texts); i++) {
        g_ptr_array_add(more, g_bytes_new_take(texts[i], strlen(texts[i])));
    }
}

static void
check_object(JsonObject *object)
{
    g_autoptr(ClusterVersion) version = cluster_version_from_json(object);
    g_autoptr(GHashTable) waits = ha_lrm_waits_parse(object);
    g_autoptr(ShutdownReport) next_boot = shutdown_report_from_list(object);
    HaFreeMemory memory = ha_free_memory_parse(object);
    g_autoptr(GString) out = g_string_new("{");
    g_autoptr(GError) error = NULL;
    BeginRequest request = { 0 };

    q_error_from_json(&error, object, "failed");
    g_assert_nonnull(error);
    ha_lrm_waits_put(out, waits);
    ha_free_memory_clear(&memory);
    begin_request_parse(object, &request, NULL);
    begin_request_clear(&request);
}

static void
run(const char *text, size_t length)
{
    g_autoptr(ShutdownRequest) request = shutdown_request_parse(text);
    g_autoptr(ShutdownReport) report = shutdown_report_parse(text);
    g_autoptr(ShutdownRecord) record = shutdown_record_parse(text);
    g_autoptr(RotationState) rotation = rotation_state_parse(text);
    g_autoptr(UpdateState) update = update_state_parse(text);
    g_autoptr(Presence) presence = presence_parse(text);
    g_autoptr(JsonObject) acceptances = acceptances_parse(text, NULL);
    g_autoptr(JsonObject) object = q_json_parse_object(text, -1, NULL);

    if (report != NULL) {
        json_array_unref(shutdown_report_log_json(report));
    }
    if (update != NULL) {
        json_object_unref(update_state_to_json(update));
    }
    if (presence != NULL) {
        g_autofree char *stored = presence_text(presence);
        g_autoptr(Presence) again = presence_parse(stored);

        g_assert_nonnull(again);
    }
    if (acceptances != NULL) {
        acceptances_remove(acceptances, "k", NULL);
    }
    if (object != NULL) {
        check_object(object);
    }
}

int
main(int argc, char **argv)
{
    static const FuzzTarget targets[] = { { "shared-state", run, seeds, grow }, { 0 } };

    return fuzz_main(argc, argv, targets);
}
