#include <string.h>
#include "base/shorten.h"
#include "notify/core/batch.h"
#include "notify/core/conditions.h"
#include "notify/core/config.h"
#include "notify/core/event.h"
#include "notify/core/ha_notice.h"
#include "notify/core/ledger.h"
#include "notify/core/mail.h"
#include "notify/core/matcher.h"
#include "notify/core/request.h"
#include "notify/core/template.h"

#define TUESDAY_9_MS 1767690000000 /* 2026-01-06 09:00 UTC */
#define STRINGS(...) ((const char *const[]){ __VA_ARGS__, NULL })

static NotifyEvent *
event_of(const char *id, const char *type, NotifySeverity severity)
{
    NotifyEvent *event = notify_event_new(type, "node1", severity, id, "text");

    event->id = g_strdup(id);
    event->time_ms = TUESDAY_9_MS;
    return event;
}

static void
test_event_round_trip(void)
{
    g_autoptr(NotifyEvent) event =
        notify_event_new("vzdump", "node1", NOTIFY_ERROR, "t\"itle", "caf\xe9\nline");

    event->id = g_strdup("a-1");
    event->time_ms = 17;
    event->mailto = g_strsplit("a@example.org root", " ", -1);
    g_autoptr(JsonObject) object = notify_event_to_json(event);
    g_autoptr(NotifyEvent) copy = notify_event_from_json(object, NULL);
    g_assert_cmpstr(copy->title, ==, "t\"itle");
    g_assert_cmpstr(copy->message, ==, "caf\xef\xbf\xbd\nline");
    g_assert_cmpstr(notify_event_field(copy, "hostname"), ==, "node1");
    g_assert_cmpstrv(copy->mailto, event->mailto);
    g_assert_cmpint(copy->time_ms, ==, 17);

    json_object_set_string_member(object, "id", "../x");
    g_assert_null(notify_event_from_json(object, NULL));
}

static void
test_shorten(void)
{
    g_autoptr(GString) text = g_string_new("start");

    for (int i = 0; i < 100; i++) {
        g_string_append(text, "\xf0\x9f\x98\x80");
    }
    g_string_append(text, "end");
    for (size_t max = 64; max < 80; max++) {
        g_autofree char *shortened = q_shorten(text->str, max);

        g_assert_cmpuint(strlen(shortened), <=, max);
        g_assert_true(g_utf8_validate(shortened, -1, NULL));
        g_assert_true(g_pattern_match_simple("start* [...] *end", shortened));
    }
}

/* ------------------------------------------------------------------ matchers and templates */

static void
test_matcher(void)
{
    /* clang-format off */
    static const struct { const char *lines; bool matches; } cases[] = {
        { "", true },
        { "invert-match true", true },
        { "match-severity warning, error", true },
        { "match-severity info", false },
        { "match-severity info\n\tinvert-match 1", true },
        { "match-severity info\n\tmatch-severity error", false },
        { "match-severity info\n\tmatch-severity error\n\tmode any", true },
        { "match-field exact:type=vzdump,fencing", true },
        { "match-field exact:type=fenc", false },
        { "match-field regex:hostname=ode\\d", true },
        { "match-field regex:job-id=.*", false },
        { "match-field exact:type=fencing\n\tmatch-calendar sat-sun 0-24", false },
        { "match-calendar 9-9:01", true },
        { "match-calendar 8-9", false },
        { "match-calendar sun,tue-wed 9-17:30", true },
        { "match-calendar mon..fri 08:00-12:00", true },
        { "match-calendar sat-tue 0-24", true },
        { "match-calendar wed 0-24", false },
    };
    /* clang-format on */
    g_autoptr(NotifyEvent) event = event_of("e", "fencing", NOTIFY_ERROR);
    g_autoptr(GTimeZone) utc = g_time_zone_new_utc(), east = g_time_zone_new_offset(3600);

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *text = g_strdup_printf("matcher: mm\n\t%s\n", cases[i].lines);
        g_autoptr(QSectionConfig) file = q_section_config_parse(text);
        const QSection *matcher = q_section_config_find(file, "mm");
        g_autoptr(GError) error = NULL;

        g_test_message("%s", cases[i].lines);
        g_assert_cmpint(notify_matcher_matches(matcher, event, utc, &error), ==, cases[i].matches);
        g_assert_no_error(error);
        if (strstr(text, "9-9:01") != NULL) {
            g_assert_false(notify_matcher_matches(matcher, event, east, NULL));
        }
    }
    static const char *const calendars[] = { "22-6", "9-9",     "mon",    "9",
                                             "9-25", "9:60-10", "xy 1-2", "mon, 1-2" };
    for (size_t i = 0; i < G_N_ELEMENTS(calendars); i++) {
        g_assert_false(notify_matcher_check_entry("match-calendar", calendars[i], NULL));
    }
    g_assert_false(notify_matcher_check_entry("match-field", "regex:type=(", NULL));
    g_assert_false(notify_matcher_check_entry("match-field", "glob:type=x", NULL));
    g_assert_false(notify_matcher_check_entry("match-severity", "fatal", NULL));
}

static void
test_template(void)
{
    /* clang-format off */
    static const struct { const char *text; NotifyInsert insert; const char *result; } cases[] = {
        { "{{title}}|{{{ title }}}", NOTIFY_INSERT_PLAIN, "<\"{{ secrets.s }}\">|<\"{{ secrets.s }}\">" },
        { "{{ message }}", NOTIFY_INSERT_JSON, "a b\\n" },
        { "{{ escape message }}{{ json message }}", NOTIFY_INSERT_JSON, "a b\\n\"a b\\n\"" },
        { "{{ secrets.s }}?{{ message }}&{{ url-encode secrets.s }}", NOTIFY_INSERT_URL, "x/y?a%20b%0A&x%2Fy" },
        { "{\"f\":{{ json fields }}}", NOTIFY_INSERT_JSON, "{\"f\":{\"job-id\":\"7\"}}" },
        { "{{ id }} {{ severity }} {{ json timestamp }}", NOTIFY_INSERT_PLAIN, "e notice 1767690000" },
        { "{{ fields.job-id }}{{ fields.[job-id] }}{{ fields.no }}{{ nothing }}", NOTIFY_INSERT_PLAIN, "77" },
        { "{{#if fields.no}}a{{else}}b{{#if title}}c{{else}}d{{/if}}{{/if}}", NOTIFY_INSERT_PLAIN, "bc" },
        { "{{#if (eq severity \"error\")}}a{{else if (eq severity 'notice')}}b{{else if title}}c{{else}}d{{/if}}", NOTIFY_INSERT_PLAIN, "b" },
        { "{{ escape \"A }} \\\"b\\\" \\u00e4\" }}|{{ json 'it\\'s \"x\"' }}", NOTIFY_INSERT_JSON, "A }} \\\"b\\\" \u00e4|\"it's \\\"x\\\"\"" },
        { "{{#unless (and title (not fields.no) (or false id))}}a{{else}}b{{/unless}}", NOTIFY_INSERT_PLAIN, "b" },
        { "{{gt fields.job-id 10}} {{lte 7 fields.job-id}} {{lt \"a\" \"b\"}} {{gte title 1}} {{ne 7 \"7\"}}", NOTIFY_INSERT_PLAIN, "false true true false true" },
        { "{{ url-encode (json fields) }} {{len fields}}{{! no }}{{!-- }} --}}", NOTIFY_INSERT_URL, "%7B%22job-id%22%3A%227%22%7D 1" },
        { "{{#if (eq title)}}{{/if}}" }, { "{{#if (eq 1 1}}{{/if}}" }, { "{{#if title}}{{/unless}}" }, { "{{ escape \"a }}" }, { "{{ escape \"a\\" },
        { "{{#if id}}{{else}}{{else if id}}{{/if}}" }, { "{{ (eq 1 1) }}" }, { "{{ eq 1 1) }}" }, { "{{! open" }, { "{{ eq 1" },
        { "{{ not (not (not (not (not (not (not (not (not (not (not (not (not (not (not (not (not (not id))))))))))))))))) }}" },
        { "{{#if fields.no}}{{#each x}}{{/if}}" }, { "{{#if title}}" }, { "{{/if}}" }, { "{{else}}" }, { "{{ title" },
        { "{{}}" }, { "{{ upper title }}" }, { "{{ json a b }}" }, { "{{> partial}}" }, { "{{~title}}" }, { "\\{{title}}" },
    };
    /* clang-format on */
    g_autoptr(NotifyEvent) event =
        notify_event_new(NULL, NULL, NOTIFY_NOTICE, "<\"{{ secrets.s }}\">", "a b\n");
    g_autoptr(GHashTable) secrets = g_hash_table_new(g_str_hash, g_str_equal);

    event->id = g_strdup("e");
    event->time_ms = TUESDAY_9_MS;
    notify_event_set_field(event, "job-id", "7");
    g_hash_table_insert(secrets, (gpointer) "s", (gpointer) "x/y");
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *result =
            notify_template_render(cases[i].text, event, secrets, cases[i].insert, NULL);

        g_test_message("%s", cases[i].text);
        g_assert_cmpstr(result, ==, cases[i].result);
        g_assert_cmpint(notify_template_check(cases[i].text, NULL), ==, cases[i].result != NULL);
    }
}

/* ------------------------------------------------------------------ configuration */

/* @pairs: key and value in turn; "|" separates the elements of a list */
static GHashTable *
values_of(const char *const *pairs)
{
    GHashTable *values =
        g_hash_table_new_full(g_str_hash, g_str_equal, NULL, (GDestroyNotify)g_strfreev);

    for (; *pairs != NULL; pairs += 2) {
        g_hash_table_insert(values, (gpointer)pairs[0], g_strsplit(pairs[1], "|", -1));
    }
    return values;
}

static void
test_config_files(void)
{
    g_autoptr(NotifyConfig) config = notify_config_parse("# ours\nfuture: thing\n\tkey 1\n", NULL);
    g_autoptr(GHashTable) values =
        values_of(STRINGS("server", "::1", "from-address", "a@example.org", "mailto",
                          "b@example.org|root", "password", "p #w", "disable", "1"));

    g_assert_true(notify_config_create(config, "smtp", "relay", values, NULL));
    g_autofree char *text = notify_config_text(config),
                    *secrets = notify_config_private_text(config);
    g_assert_cmpstr(text, ==,
                    "# ours\nfuture: thing\n\tkey 1\n\nsmtp: relay\n\tdisable true\n\tfrom-address "
                    "a@example.org\n\tmailto b@example.org\n\tmailto root\n\tserver ::1\n\n");
    g_assert_cmpstr(secrets, ==, "smtp: relay\n\tpassword p #w\n\n");

    g_autoptr(NotifyConfig) read = notify_config_parse(text, secrets);
    g_autoptr(JsonObject) row =
        notify_config_row(read, notify_config_find(read, "smtp", "relay", NULL));
    g_autofree char *json = q_json_object_text(row, Q_JSON_COMPACT);
    g_assert_cmpstr(
        json, ==,
        "{\"disable\":1,\"from-address\":\"a@example.org\",\"mailto\":[\"b@example.org\","
        "\"root\"],\"name\":\"relay\",\"server\":\"::1\"}");
    g_assert_true(notify_config_delete(read, "smtp", "relay", NULL));
    g_autofree char *left = notify_config_private_text(read);
    g_assert_cmpstr(left, ==, "");
}

static void
test_config_refusals(void)
{
    /* clang-format off */
    static const struct { const char *type, *blamed, *pairs[7]; } cases[] = {
        { "sendmail", "mailto", { "author", "x" } },
        { "sendmail", "mailto", { "mailto", "-oQ/tmp" } },
        { "sendmail", "mailto", { "mailto", "/etc/passwd" } },
        { "sendmail", "mailto", { "mailto", "a@example.org>\r\nDATA" } },
        { "sendmail", "comment", { "mailto", "root", "comment", "x\n\tmailto other" } },
        { "smtp", "server", { "server", "host:25" } },
        { "smtp", "password", { "password", "ends in a space " } },
        { "gotify", "server", { "server", "file:///etc/shadow", "token", "t" } },
        { "gotify", "token", { "server", "https://example.org" } },
        { "webhook", "url", { "url", "ftp://example.org/{{ title }}" } },
        { "webhook", "url", { "url", "http://example.org/a b/{{ title }}" } },
        { "webhook", "body", { "body", "not base64" } },
        { "webhook", "body", { "body", "e3sjZWFjaH19" } }, /* {{#each}} */
        { "webhook", "header", { "header", "name=A B,value=eA==" } },
        { "webhook", "secret", { "secret", "name=new" } },
        { "webhook", "secret", { "secret", "name=a,value=eA==|name=a,value=eQ==" } },
        { "matcher", "target", { "target", "default-matcher" } },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(NotifyConfig) config = notify_config_parse(NULL, NULL);
        g_autoptr(GHashTable) values = values_of(cases[i].pairs);
        g_autoptr(GError) error = NULL;

        g_test_message("%s %s", cases[i].pairs[0], cases[i].pairs[1]);
        g_assert_false(notify_config_create(config, cases[i].type, "new", values, &error));
        g_assert_cmpstr(q_error_blames(error)->pdata[0], ==, cases[i].blamed);
    }
}

static void
test_route(void)
{
    g_autoptr(NotifyConfig) config =
        notify_config_parse("sendmail: off\n\tdisable true\n\nsendmail: on\n\tmailto root\n\n"
                            "matcher: aa\n\ttarget on\n\ttarget off\n\ttarget on\n\n"
                            "matcher: bb\n\tdisable 1\n\ttarget never\n\n"
                            "matcher: cc\n\tmatch-severity eror\n\ttarget missing\n",
                            NULL);
    g_autoptr(NotifyEvent) event = event_of("e", "fencing", NOTIFY_ERROR);
    g_autoptr(GTimeZone) zone = g_time_zone_new_utc();
    g_autoptr(GPtrArray) warnings = g_ptr_array_new_with_free_func(g_free);
    g_auto(GStrv) targets = notify_config_route(config, event, zone, warnings);

    g_assert_cmpstrv(targets, STRINGS("on", "missing", "mail-to-root"));
    g_assert_cmpuint(warnings->len, ==, 1);

    notify_event_set_field(event, "silent", "1");
    g_auto(GStrv) none = notify_config_route(config, event, zone, nullptr);
    g_assert_null(none[0]);
}

/* ------------------------------------------------------------------ requests */

static JsonObject *
request_of(const char *text, const char *secrets, const char *target, const NotifyEvent *event)
{
    g_autoptr(NotifyConfig) config = notify_config_parse(text, secrets);
    g_autoptr(GHashTable) addresses = g_hash_table_new(g_str_hash, g_str_equal);
    g_autoptr(GTimeZone) zone = g_time_zone_new_utc();
    const NotifyContext context = { config, addresses, (char *)"Ops <ops@example.org>", NULL,
                                    zone };

    g_hash_table_insert(addresses, (gpointer) "root@pam", (gpointer) "");
    g_hash_table_insert(addresses, (gpointer) "ada@pve", (gpointer) "ada@example.org");
    return notify_request_new(&context, target, event, NULL);
}

static void
test_mail(void)
{
    g_autoptr(NotifyEvent) event = event_of("e", "vzdump", NOTIFY_INFO);
    g_autoptr(GTimeZone) zone = g_time_zone_new_utc();

    g_free(event->title);
    g_free(event->message);
    event->title = g_strdup("a\r\nBcc: x");
    event->message = g_strdup("\xc3\xa4=\r\nend ");
    g_autofree char *text = notify_mail_text(event, "A, B", "root", STRINGS("a", "b"), zone);
    g_assert_cmpstr(text, ==,
                    "From: \"A, B\" <root>\nTo: a,\n b\nSubject: a  Bcc: x\n"
                    "Date: Tue, 6 Jan 2026 09:00:00 +0000\nMessage-ID: <e@quorate>\n"
                    "X-Quorate-Id: e\nAuto-Submitted: auto-generated\nMIME-Version: 1.0\n"
                    "Content-Type: text/plain; charset=UTF-8\n"
                    "Content-Transfer-Encoding: quoted-printable\n\n=C3=A4=3D=0D\nend=20\n");
    g_free(event->title);
    event->title = g_strdup("=?x?=");
    g_autofree char *encoded = notify_mail_text(event, "A", "root", STRINGS("a"), zone);
    g_assert_nonnull(strstr(encoded, "Subject: =?UTF-8?B?PT94Pz0=?=\n"));
}

static void
test_recipients(void)
{
    g_autoptr(NotifyEvent) fence = event_of("e", "fencing", NOTIFY_ERROR);
    g_autoptr(NotifyEvent) failure = event_of("e", "replication", NOTIFY_ERROR);

    g_assert_null(request_of(NULL, NULL, NOTIFY_MAIL_TO_ROOT, fence));
    g_autoptr(JsonObject) to_root = request_of(NULL, NULL, NOTIFY_MAIL_TO_ROOT, failure);
    g_assert_true(g_str_has_prefix(q_json_string(to_root, "body", ""),
                                   "From: Ops <ops@example.org>\nTo: root\n"));

    fence->mailto = g_strsplit("ada@pve root@pam bob@example.org", " ", -1);
    g_autoptr(JsonObject) own = request_of(NULL, NULL, NOTIFY_MAILTO_TARGET, fence);
    g_assert_nonnull(
        strstr(q_json_string(own, "body", ""), "To: ada@example.org,\n bob@example.org\nSubject"));
}

static void
test_http_requests(void)
{
    g_autoptr(NotifyEvent) event =
        notify_event_new(NULL, NULL, NOTIFY_WARNING, "a\"\r\nX: y", "```");

    event->id = g_strdup("e");
    /* The header and the body are {{title}}, the secret is "s 1". */
    g_autoptr(JsonObject) hook = request_of(
        "webhook: ww\n\turl http://example.org/{{ url-encode secrets.s }}\n\tmethod post\n"
        "\tbody e3t0aXRsZX19\n\theader name=T,value=e3t0aXRsZX19\n"
        "\theader name=content-type,value=YXBwbGljYXRpb24vanNvbjsgY2hhcnNldD11dGYtOA==\n",
        "webhook: ww\n\tsecret name=s,value=cyAx\n", "ww", event);
    g_assert_cmpstr(q_json_string(hook, "body", ""), ==, "a\\\"\\r\\nX: y");
    g_assert_cmpstr(json_array_get_string_element(q_json_array(hook, "headers"), 1), ==,
                    "T: a\"  X: y");
    g_autofree char *masked = notify_request_mask(hook, "s 1 at /s%201");
    g_assert_cmpstr(masked, ==, "<masked> at /<masked>");

    /* The secret is "https://k3y.example.org/x\n". */
    g_autoptr(JsonObject) whole = request_of(
        "webhook: ww\n\turl {{ secrets.s }}\n\tmethod post\n",
        "webhook: ww\n\tsecret name=s,value=aHR0cHM6Ly9rM3kuZXhhbXBsZS5vcmcveAo=\n", "ww", event);
    g_autofree char *host = notify_request_mask(whole, "cannot resolve k3y.example.org");
    g_assert_cmpstr(q_json_string(whole, "url", ""), ==, "https://k3y.example.org/x");
    g_assert_cmpstr(host, ==, "cannot resolve <masked>");

    g_autoptr(JsonObject) gotify = request_of("gotify: gg\n\tserver http://example.org\n",
                                              "gotify: gg\n\ttoken t\n", "gg", event);
    g_autoptr(JsonObject) body = q_json_parse_object(q_json_string(gotify, "body", ""), -1, NULL);
    g_assert_cmpstr(q_json_string(body, "message", ""), ==, "````\n```\n````");
    g_assert_cmpint(q_json_int(body, "priority", 0), ==, 5);
}

/* ------------------------------------------------------------------ the ledger */

static void
add(NotifyLedger *ledger, const char *id, const char *type, NotifySeverity severity, int64_t now_ms)
{
    g_autoptr(NotifyEvent) event = event_of(id, type, severity);

    notify_ledger_add(ledger, event, "file", STRINGS("t"), now_ms);
}

/* Through the file, as a new sender would read it. */
static void
reload(NotifyLedger **ledger)
{
    g_autofree char *text = notify_ledger_text(*ledger);

    g_assert_cmpuint(strlen(text), <=, NOTIFY_FILE_MAX_BYTES);
    notify_ledger_free(*ledger);
    *ledger = notify_ledger_parse(text);
}

static guint
count_due(const NotifyLedger *ledger, int64_t now_ms)
{
    g_autoptr(GPtrArray) batches = notify_batches_due(ledger, "t", true, now_ms);

    return batches->len;
}

static void
test_backoff(void)
{
    g_autoptr(NotifyLedger) ledger = notify_ledger_parse("damaged");
    int64_t now_ms = TUESDAY_9_MS, wait_ms = 10000;

    add(ledger, "e", "fencing", NOTIFY_ERROR, now_ms);
    add(ledger, "e", "fencing", NOTIFY_ERROR, now_ms);
    g_assert_cmpuint(ledger->entries->len, ==, 1);
    while (count_due(ledger, now_ms) == 1) {
        notify_ledger_record(ledger, "t", "e", STRINGS("e"), "refused", now_ms);
        reload(&ledger);
        g_assert_cmpuint(count_due(ledger, now_ms + wait_ms - 1), ==, 0);
        now_ms += wait_ms;
        wait_ms = MIN(wait_ms * 2, 600000);
    }
    const NotifyEntry *entry = ledger->entries->pdata[0];
    g_assert_cmpint(notify_entry_delivery(entry, "t")->state, ==, NOTIFY_FAILED);
    g_assert_cmpint((now_ms - TUESDAY_9_MS) / 3600000, ==, 24);
    g_assert_null(entry->file);

    /* A clock that is set back does not hold a retry, and a target that works gets it at once. */
    add(ledger, "f", "fencing", NOTIFY_ERROR, now_ms);
    notify_ledger_record(ledger, "t", "f", STRINGS("f"), "refused", now_ms);
    g_assert_cmpuint(count_due(ledger, now_ms - 3600000), ==, 1);
    notify_ledger_record_target(ledger, "t", NULL, now_ms);
    g_assert_cmpuint(count_due(ledger, now_ms), ==, 1);
}

static void
test_batches(void)
{
    g_autoptr(NotifyLedger) ledger = notify_ledger_parse(NULL);

    add(ledger, "a", "ha-error", NOTIFY_ERROR, 0);
    add(ledger, "b", "ha-error", NOTIFY_ERROR, 4000);
    add(ledger, "c", "ha-error", NOTIFY_NOTICE, 4000);
    g_assert_cmpuint(count_due(ledger, 4999), ==, 0);
    g_autoptr(GPtrArray) first = notify_batches_due(ledger, "t", true, 5000);
    const NotifyBatch *batch = first->pdata[0];
    g_assert_cmpuint(first->len, ==, 1);
    g_assert_cmpuint(batch->entries->len, ==, 2);

    /* The retry is the same message, although another event has come since. */
    notify_ledger_record(ledger, "t", batch->id, STRINGS("a", "b"), "timeout", 5000);
    add(ledger, "d", "ha-error", NOTIFY_ERROR, 6000);
    reload(&ledger);
    g_autoptr(GPtrArray) second = notify_batches_due(ledger, "t", true, 15000);
    g_assert_cmpuint(second->len, ==, 3);
    g_assert_cmpstr(((NotifyBatch *)second->pdata[0])->id, ==, batch->id);
    g_assert_cmpuint(((NotifyBatch *)second->pdata[0])->entries->len, ==, 2);

    g_autoptr(GPtrArray) events = notify_events_new();
    g_ptr_array_add(events, event_of("a", "ha-error", NOTIFY_ERROR));
    g_ptr_array_add(events, event_of("b", "ha-error", NOTIFY_ERROR));
    notify_event_set_field(events->pdata[0], "vmid", "100");
    g_autoptr(NotifyEvent) merged = notify_batch_merge(events, "m");
    g_assert_cmpstr(merged->title, ==, "a (and 1 more)");
    g_assert_cmpstr(merged->message, ==, "a\ntext\n\nb\ntext\n");
    g_assert_cmpstr(notify_event_field(merged, "hostname"), ==, "node1");
    g_assert_null(notify_event_field(merged, "vmid"));
}

static void
test_limits(void)
{
    g_autoptr(NotifyLedger) ledger = notify_ledger_parse(NULL);

    add(ledger, "fence", "fencing", NOTIFY_ERROR, 0);
    for (int i = 0; i < NOTIFY_PENDING_MAX; i++) {
        g_autofree char *id = g_strdup_printf("e%d", i);
        add(ledger, id, "vzdump", i == 0 ? NOTIFY_ERROR : NOTIFY_INFO, 0);
    }
    reload(&ledger);
    g_assert_cmpint(ledger->dropped, ==, 1);
    g_assert_cmpint(notify_entry_delivery(notify_ledger_find(ledger, "e1"), "t")->state, ==,
                    NOTIFY_FAILED);
    g_assert_nonnull(notify_ledger_find(ledger, "e0")->file);

    for (guint i = 0; i < ledger->entries->len; i++) {
        notify_entry_fail(ledger->entries->pdata[i], NULL, "gone");
    }
    reload(&ledger);
    g_assert_cmpuint(ledger->entries->len, ==, NOTIFY_HISTORY_MAX);
    g_assert_nonnull(notify_ledger_find(ledger, "fence"));
    g_assert_nonnull(notify_ledger_find(ledger, "e999"));
    g_assert_null(notify_ledger_find(ledger, "e0"));
}

/* ------------------------------------------------------------------ sources of events */

/* @stage: -1: the condition is absent; -2: it cannot be checked. Returns: the event's `state` */
static const char *
step(JsonObject *reported, GHashTable *since, int stage, int64_t now_ms)
{
    g_autoptr(NotifyFindings) findings = notify_findings_new();
    g_autoptr(GPtrArray) all = g_ptr_array_new();

    if (stage >= 0) {
        notify_findings_add(findings, "s/1", 30, stage, event_of("e", "storage", NOTIFY_ERROR),
                            "back");
    } else if (stage == -2) {
        notify_findings_unknown(findings, "s/");
    }
    g_ptr_array_add(all, findings);
    g_autoptr(GPtrArray) events = notify_conditions_step(reported, since, all, now_ms);
    if (events->len == 0) {
        return NULL;
    }
    g_assert_cmpstr(notify_event_field(events->pdata[0], "type"), ==, "storage");
    return g_intern_string(notify_event_field(events->pdata[0], "state"));
}

static void
test_conditions(void)
{
    /* clang-format off */
    static const struct { int64_t now_ms; int stage; const char *state; } steps[] = {
        { 0, 0 }, { 20, -1 }, { 25, 0 }, { 54, 0 }, { 55, 0, "begin" }, { 60, 0 }, { 70, -2 }, { 80, 0 }, { 200, 0 },
        { 210, 1, "begin" }, { 220, 0 }, { 230, -1, "end" }, { 240, -1 },
    };
    /* clang-format on */
    g_autoptr(JsonObject) reported = json_object_new();
    g_autoptr(GHashTable) since = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);

    for (size_t i = 0; i < G_N_ELEMENTS(steps); i++) {
        g_test_message("step %zu", i);
        g_assert_cmpstr(step(reported, since, steps[i].stage, steps[i].now_ms), ==, steps[i].state);
    }
}

/* A condition that returns before its quiet time has passed begins once and ends once. */
static void
test_delayed_end(void)
{
    /* clang-format off */
    static const struct { int64_t now_ms; bool present; const char *state; } steps[] = {
        { 0, true, "begin" }, { 10, false }, { 109, false }, { 110, true }, { 120, false }, { 219, false },
        { 220, false, "end" }, { 230, true, "begin" }, { 240, false },
    };
    /* clang-format on */
    g_autoptr(JsonObject) reported = json_object_new();
    g_autoptr(GHashTable) since = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);

    for (size_t i = 0; i < G_N_ELEMENTS(steps); i++) {
        g_autoptr(NotifyFindings) findings = notify_findings_new();
        g_autoptr(GPtrArray) all = g_ptr_array_new();

        g_test_message("step %zu", i);
        if (steps[i].present) {
            notify_findings_add(findings, "k", 0, 0, event_of("e", "disk", NOTIFY_ERROR), "back");
            notify_findings_delay_end(findings, 100);
        }
        g_ptr_array_add(all, findings);
        g_autoptr(GPtrArray) events = notify_conditions_step(reported, since, all, steps[i].now_ms);
        g_assert_cmpstr(events->len > 0 ? notify_event_field(events->pdata[0], "state") : NULL, ==,
                        steps[i].state);
    }
}

static void
test_findings_due(void)
{
    g_autoptr(JsonObject) reported = json_object_new();
    g_autoptr(GHashTable) since = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    g_autoptr(NotifyFindings) findings = notify_findings_new();
    g_autoptr(GPtrArray) all = g_ptr_array_new();

    notify_findings_add(findings, "k", 30, 0, notify_event_new("t", "n", NOTIFY_ERROR, "a", ""),
                        "b");
    g_ptr_array_add(all, findings);
    g_ptr_array_unref(notify_conditions_step(reported, since, all, 0));
    g_assert_false(notify_findings_are_due(findings, reported, since, 29));
    g_assert_true(notify_findings_are_due(findings, reported, since, 30));
    g_ptr_array_unref(notify_conditions_step(reported, since, all, 30));
    g_assert_false(notify_findings_are_due(findings, reported, since, 31));
}

static void
test_notice(void)
{
    static const char text[] =
        "{\"time-ms\":5,\"fences\":[{\"node\":\"n3\",\"done\":true,\"vms\":[100]}],"
        "\"recovered\":[{\"vmid\":100,\"from\":\"n3\",\"to\":\"n1\",\"lost\":42}]}";
    g_autoptr(GPtrArray) events = notify_notice_events("notify-1", text);
    g_autoptr(GPtrArray) again = notify_notice_events("notify-1", text);
    const NotifyEvent *fence = events->pdata[0], *recovery = events->pdata[1];

    g_assert_cmpstr(fence->title, ==, "Successfully fenced node 'n3'");
    g_assert_cmpstr(notify_event_field(recovery, "hostname"), ==, "n1");
    g_assert_true(
        g_pattern_match_simple("*from node 'n3'*42 seconds of writes*", recovery->message));
    g_assert_cmpstr(fence->id, !=, recovery->id);
    g_assert_cmpstr(fence->id, ==, ((const NotifyEvent *)again->pdata[0])->id);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/notify/event-round-trip", test_event_round_trip);
    g_test_add_func("/notify/shorten", test_shorten);
    g_test_add_func("/notify/matcher", test_matcher);
    g_test_add_func("/notify/template", test_template);
    g_test_add_func("/notify/config-files", test_config_files);
    g_test_add_func("/notify/config-refusals", test_config_refusals);
    g_test_add_func("/notify/route", test_route);
    g_test_add_func("/notify/mail", test_mail);
    g_test_add_func("/notify/recipients", test_recipients);
    g_test_add_func("/notify/http-requests", test_http_requests);
    g_test_add_func("/notify/backoff", test_backoff);
    g_test_add_func("/notify/batches", test_batches);
    g_test_add_func("/notify/limits", test_limits);
    g_test_add_func("/notify/conditions", test_conditions);
    g_test_add_func("/notify/findings-due", test_findings_due);
    g_test_add_func("/notify/notice", test_notice);
    g_test_add_func("/notify/core/delayed-end", test_delayed_end);
    return g_test_run();
}
