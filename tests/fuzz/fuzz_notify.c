#include "fuzz.h"
#include "notify/core/batch.h"
#include "notify/core/request.h"
#include "notify/core/template.h"

static NotifyEvent *
event_with(const char *text)
{
    NotifyEvent *event = notify_event_new("fencing", text, NOTIFY_ERROR, text, text);

    event->id = g_strdup("id");
    return event;
}

static void
run_template(const char *text, size_t length)
{
    g_autoptr(NotifyEvent) event = event_with("x");

    g_free(notify_template_render(text, event, NULL, NOTIFY_INSERT_URL, NULL));
}

/* No text of an event can break out of a JSON string. */
static void
run_json_body(const char *text, size_t length)
{
    g_autoptr(NotifyEvent) event = event_with(text);
    g_autofree char *body = notify_template_render(
        "{\"a\":\"{{ message }}\",\"b\":{{ json title }},\"c\":{{ json fields }}}", event, NULL,
        NOTIFY_INSERT_JSON, NULL);
    g_autoptr(JsonObject) object = q_json_parse_object(body, -1, NULL);

    g_assert_nonnull(object);
    g_assert_cmpstr(q_json_string(object, "a", NULL), ==, event->message);
    g_assert_cmpstr(q_json_string(object, "b", NULL), ==, event->title);
}

static void
run_config(const char *text, size_t length)
{
    g_autoptr(NotifyConfig) config = notify_config_parse(text, text);
    g_autoptr(GHashTable) addresses = g_hash_table_new(g_str_hash, g_str_equal);
    g_autoptr(GTimeZone) zone = g_time_zone_new_utc();
    g_autoptr(NotifyEvent) event = event_with(text);
    g_autoptr(GPtrArray) targets = notify_config_sections(config, NOTIFY_TARGET_TYPES);
    const NotifyContext context = { .config = config, .addresses = addresses, .zone = zone };

    g_strfreev(notify_config_route(config, event, zone, NULL));
    for (guint i = 0; i < targets->len; i++) {
        g_autoptr(JsonObject) request =
            notify_request_new(&context, q_section_id(targets->pdata[i]), event, NULL);

        json_object_unref(notify_config_row(config, targets->pdata[i]));
        g_free(request != NULL ? notify_request_mask(request, text) : NULL);
    }
}

static void
run_ledger(const char *text, size_t length)
{
    g_autoptr(NotifyLedger) ledger = notify_ledger_parse(text);

    g_ptr_array_unref(notify_batches_due(ledger, "t", true, 5000));
    notify_ledger_record(ledger, "t", "a", (const char *const[]){ "a", NULL }, "refused", 5000);
    g_free(notify_ledger_text(ledger));
}

static const char *const template_seeds[] = {
    "a {{#if fields.[type]}}{{{ url-encode title }}}{{else}}{{ json fields }}{{/if}} \"\\\n",
    NULL,
};

static const char *const config_seeds[] = {
    "smtp: aa\n\tserver ::1\n\tfrom-address a@b\n\tmailto c@d\n\tauthor \xc3\xa4\n\tusername u\n"
    "\tpassword p\n\ngotify: bb\n\tserver http://h/\n\ttoken t\n",
    "webhook: cc\n\turl http://h/{{ secrets.s }}\n\tmethod put\n\tbody e3t0aXRsZX19\n"
    "\theader name=T,value=e3t0aXRsZX19\n\tsecret name=s,value=cyAx\n",
    "matcher: dd\n\tmode any\n\tmatch-calendar sun,tue-wed 9-17:30\n\tmatch-field regex:type=^f\n"
    "\tmatch-severity info,error\n\ttarget aa\n",
    NULL,
};

static const char *const ledger_seeds[] = {
    "{\"events\":[{\"id\":\"a\",\"severity\":\"error\",\"title\":\"x\",\"file\":\"f\",\"size\":1,"
    "\"fields\":{\"type\":\"link\"},\"targets\":[{\"name\":\"t\",\"state\":\"pending\","
    "\"attempts\":1,\"due-ms\":7,\"message-id\":\"a\"}]}],\"targets\":{\"t\":{\"last-success\":1}}"
    "}",
    NULL,
};

static const FuzzTarget targets[] = {
    { "template", run_template, template_seeds },
    { "webhook-body", run_json_body, template_seeds },
    { "notifications", run_config, config_seeds },
    { "ledger", run_ledger, ledger_seeds },
    { 0 },
};

int
main(int argc, char **argv)
{
    return fuzz_main(argc, argv, targets);
}
