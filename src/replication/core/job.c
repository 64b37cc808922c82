#include "replication/core/job.h"
#include <string.h>
#include "base/json.h"
#include "base/json_fields.h"
#include "base/property_string.h"
#include "base/section_fault.h"
#include "base/section_lines.h"
#include "replication/core/calendar.h"

/* A job with the default of a harmless key protects its VM better than an inactive one. */
#define DEFINING_KEYS "target source remove_job"
#define FLAGS "disable sync"
#define HARMLESS_KEYS "comment schedule rate sync-timeout verify-schedule"

void
replication_job_free(ReplicationJob *job)
{
    if (job != NULL) {
        g_free(job->id);
        g_free(job->target);
        g_free(job->schedule);
        g_free(job->verify_schedule);
        g_free(job->comment);
        g_free(job->source);
        g_free(job->remove_job);
        g_free(job->fault);
        g_free(job);
    }
}

char *
replication_id_parse(const char *text, uint32_t *vmid, uint32_t *number)
{
    const char *dash = strchr(text, '-');
    g_autofree char *first = dash != NULL ? g_strndup(text, (gsize)(dash - text)) : NULL;
    guint64 guest, n;

    if (dash == NULL || !g_ascii_string_to_unsigned(first, 10, 100, 999999999, &guest, NULL)
        || !g_ascii_string_to_unsigned(dash + 1, 10, 0, 999999999, &n, NULL)) {
        return NULL;
    }
    if (vmid != NULL) {
        *vmid = (uint32_t)guest;
    }
    if (number != NULL) {
        *number = (uint32_t)n;
    }
    return g_strdup_printf("%u-%u", (uint32_t)guest, (uint32_t)n);
}

char *
replication_comment_encode(const char *text)
{
    GString *out = g_string_new(NULL);

    for (const unsigned char *p = (const unsigned char *)text; *p != '\0'; p++) {
        bool is_outer_space = *p == ' ' && (out->len == 0 || p[1] == '\0');

        if (*p < 0x20 || *p >= 0x7f || *p == ':' || *p == '%' || is_outer_space) {
            g_string_append_printf(out, "%%%02X", *p);
        } else {
            g_string_append_c(out, (char)*p);
        }
    }
    return g_string_free(out, FALSE);
}

static void
complain(GPtrArray *warnings, const QSection *section, const char *why)
{
    if (warnings != NULL) {
        g_ptr_array_add(warnings, g_strdup_printf("'%s: %s': %s", q_section_type(section),
                                                  q_section_id(section), why));
    }
}

/* A schedule that nobody understands would be none: the copy would get older for ever. */
static void
read_times(ReplicationJob *job, const QSection *section, GPtrArray *warnings)
{
    const char *written = q_section_get(section, "schedule", REPLICATION_SCHEDULE);
    g_autofree char *lower = g_ascii_strdown(written, -1);
    bool is_keyword = g_str_has_suffix(lower, "ly"); /* "Hourly" */
    const char *schedule = is_keyword ? lower : written;
    const char *rate = q_section_get(section, "rate", "0");
    g_autoptr(GError) error = NULL;
    g_autoptr(Calendar) calendar = calendar_parse(schedule, &error);
    char *end;

    job->schedule = g_strdup(calendar != NULL ? schedule : REPLICATION_SCHEDULE);
    if (calendar == NULL) {
        g_autofree char *why =
            g_strdup_printf("%s; using schedule '%s'", error->message, REPLICATION_SCHEDULE);
        complain(warnings, section, why);
    } else if (warnings != NULL && !calendar_has_date(calendar)) {
        complain(warnings, section, "its schedule names a date that does not exist; it never runs");
    }
    job->rate_mb_s = g_ascii_strtod(rate, &end);
    if (*end != '\0' || !(job->rate_mb_s >= 0)) {
        job->rate_mb_s = 0;
        complain(warnings, section,
                 "its rate is not a number of megabytes per second; using no limit");
    }
}

static void
read_sync(ReplicationJob *job, const QSection *section, GPtrArray *warnings)
{
    const char *text = q_section_get(section, "sync-timeout", NULL);
    guint64 seconds = REPLICATION_SYNC_TIMEOUT_S;

    if (text != NULL
        && !g_ascii_string_to_unsigned(text, 10, 1, REPLICATION_SYNC_TIMEOUT_MAX_S, &seconds,
                                       NULL)) {
        seconds = REPLICATION_SYNC_TIMEOUT_S;
        complain(warnings, section, "its sync-timeout is not 1 to 60 seconds; using 5");
    }
    job->sync = q_section_get_bool(section, "sync", false);
    job->sync_timeout_s = (int)seconds;
}

static void
read_verify_schedule(ReplicationJob *job, const QSection *section, GPtrArray *warnings)
{
    const char *text = q_section_get(section, "verify-schedule", NULL);
    g_autoptr(Calendar) calendar = text != NULL ? calendar_parse(text, NULL) : NULL;

    if (calendar != NULL && calendar_has_date(calendar)) {
        job->verify_schedule = g_strdup(text);
    } else if (text != NULL) {
        complain(warnings, section,
                 "its verify-schedule is not a valid calendar event; ignoring it");
    }
}

static bool
has_valid_removal(const QSection *section)
{
    return q_is_word_of("local full", q_section_get(section, "remove_job", ""));
}

char *
replication_job_fault(const QSection *section)
{
    if (q_section_get(section, "remove_job", NULL) != NULL && !has_valid_removal(section)) {
        return g_strdup_printf("line %d: 'remove_job' must be local or full",
                               q_section_line_number(section, "remove_job", NULL));
    }
    return q_section_fault(section, &(QSectionKeys){ DEFINING_KEYS, FLAGS, HARMLESS_KEYS });
}

static ReplicationJob *
job_of(const QSection *section, GPtrArray *warnings)
{
    g_autoptr(ReplicationJob) job = g_new0(ReplicationJob, 1);
    const char *comment = q_section_get(section, "comment", NULL);

    job->id = replication_id_parse(q_section_id(section), &job->vmid, &job->number);
    job->target = g_strdup(q_section_get(section, "target", NULL));
    if (job->id == NULL || job->target == NULL || strcmp(q_section_type(section), "local") != 0) {
        complain(warnings, section,
                 "is ignored: a job is 'local: VMID-NUMBER', with a line 'target NODE'");
        return NULL;
    }
    q_section_check_keys(section, DEFINING_KEYS " " HARMLESS_KEYS, FLAGS, warnings);
    read_times(job, section, warnings);
    read_sync(job, section, warnings);
    read_verify_schedule(job, section, warnings);
    job->comment = comment != NULL ? g_uri_unescape_string(comment, NULL) : NULL;
    if (comment != NULL && job->comment == NULL) {
        job->comment = g_strdup(comment);
    }
    job->source = g_strdup(q_section_get(section, "source", NULL));
    if (has_valid_removal(section)) {
        job->remove_job = g_strdup(q_section_get(section, "remove_job", NULL));
    }
    job->fault = replication_job_fault(section);
    job->disabled = job->fault != NULL || q_section_get_bool(section, "disable", false);
    if (job->fault != NULL && warnings != NULL) {
        g_ptr_array_add(warnings, g_strdup_printf("%s; job '%s' is inactive", job->fault, job->id));
    }
    return g_steal_pointer(&job);
}

static int
by_guest(gconstpointer a, gconstpointer b)
{
    const ReplicationJob *first = *(ReplicationJob *const *)a,
                         *second = *(ReplicationJob *const *)b;

    return first->vmid != second->vmid
               ? (first->vmid > second->vmid) - (first->vmid < second->vmid)
               : (first->number > second->number) - (first->number < second->number);
}

/* @jobs: sorted */
static void
keep_first_sync(GPtrArray *jobs, GPtrArray *warnings)
{
    uint32_t vmid = 0;

    for (guint i = 0; i < jobs->len; i++) {
        ReplicationJob *job = jobs->pdata[i];

        if (job->sync && job->vmid == vmid) {
            job->sync = false;
            if (warnings != NULL) {
                g_ptr_array_add(warnings, g_strdup_printf("'local: %s': runs by its schedule: a VM "
                                                          "can have only one synchronous job",
                                                          job->id));
            }
        }
        vmid = job->sync ? job->vmid : vmid;
    }
}

GPtrArray *
replication_jobs(const QSectionConfig *config, GPtrArray *warnings)
{
    GPtrArray *jobs = g_ptr_array_new_with_free_func((GDestroyNotify)replication_job_free);
    GPtrArray *sections = q_section_config_sections(config);
    GPtrArray *of_file = q_section_config_warnings(config);
    g_autoptr(GHashTable) pairs = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);

    for (guint i = 0; warnings != NULL && i < of_file->len; i++) {
        g_ptr_array_add(warnings, g_strdup(of_file->pdata[i]));
    }
    for (guint i = 0; i < sections->len; i++) {
        /* A second section of one id is among the warnings of the file. */
        bool is_first =
            q_section_config_find(config, q_section_id(sections->pdata[i])) == sections->pdata[i];
        g_autoptr(ReplicationJob) job = is_first ? job_of(sections->pdata[i], warnings) : NULL;
        if (job == NULL) {
            continue;
        }
        if (g_hash_table_add(pairs, g_strdup_printf("%u %s", job->vmid, job->target))) {
            g_ptr_array_add(jobs, g_steal_pointer(&job));
        } else {
            complain(warnings, sections->pdata[i],
                     "is ignored: another job already replicates this VM to that node");
        }
    }
    g_ptr_array_sort(jobs, by_guest);
    keep_first_sync(jobs, warnings);
    return jobs;
}

bool
replication_job_may_exist(const char *text, const char *id)
{
    g_autoptr(QSectionConfig) config = q_section_config_parse(text);
    g_autoptr(GPtrArray) jobs = replication_jobs(config, NULL);
    g_autofree char *header = g_strdup_printf("^[ \\t#;/]+local[ \\t]*:?[ \\t]*%s\\b", id);
    bool is_faulty =
        q_section_config_has_strays(config) || jobs->len < q_section_config_sections(config)->len;

    /* The lines of a job without a header count for the job above it. */
    for (guint i = 0; i < jobs->len; i++) {
        is_faulty = is_faulty || ((const ReplicationJob *)jobs->pdata[i])->fault != NULL;
    }
    return is_faulty
           || g_regex_match_simple(header, text, G_REGEX_MULTILINE | G_REGEX_CASELESS | G_REGEX_RAW,
                                   0);
}

ReplicationJob *
replication_jobs_find(GPtrArray *jobs, const char *id)
{
    for (guint i = 0; i < jobs->len; i++) {
        ReplicationJob *job = jobs->pdata[i];
        if (strcmp(job->id, id) == 0) {
            return job;
        }
    }
    return NULL;
}

/* ------------------------------------------------------------------ state */

static const QJsonField state_fields[] = {
    Q_JSON_FIELD(ReplicationState, last_try_s, "last_try", Q_FIELD_INT, .is_required = true),
    Q_JSON_FIELD(ReplicationState, last_sync_s, "last_sync", Q_FIELD_INT, .is_required = true),
    Q_JSON_FIELD(ReplicationState, last_iteration_s, "last_iteration", Q_FIELD_INT,
                 .is_required = true),
    Q_JSON_FIELD(ReplicationState, last_freeze_s, "last_freeze", Q_FIELD_INT, .is_required = true),
    Q_JSON_FIELD(ReplicationState, fail_count, "fail_count", Q_FIELD_INT, .is_required = true),
    Q_JSON_FIELD(ReplicationState, told, "told", Q_FIELD_INT, .is_required = true),
    Q_JSON_FIELD(ReplicationState, error, "error", Q_FIELD_STRING),
    Q_JSON_FIELD(ReplicationState, seq, "seq", Q_FIELD_INT, .is_required = true),
    Q_JSON_FIELD(ReplicationState, generation, "generation", Q_FIELD_STRING),
    Q_JSON_FIELD(ReplicationState, sent_bytes, "sent", Q_FIELD_INT, .is_required = true),
    Q_JSON_FIELD(ReplicationState, changed_bytes, "changed", Q_FIELD_INT, .is_required = true),
    Q_JSON_FIELD(ReplicationState, frozen_ms, "frozen_ms", Q_FIELD_INT, .is_required = true),
    Q_JSON_FIELD(ReplicationState, quiesced, "quiesced", Q_FIELD_FLAG, .is_required = true),
    Q_JSON_FIELD(ReplicationState, method, "method", Q_FIELD_STRING),
    Q_JSON_FIELD(ReplicationState, pid, "pid", Q_FIELD_INT, .is_required = true),
    Q_JSON_FIELD(ReplicationState, pid_ticks, "pid_ticks", Q_FIELD_INT, .is_required = true),
    Q_JSON_FIELD(ReplicationState, progress, "progress", Q_FIELD_STRING),
    Q_JSON_FIELD(ReplicationState, reads_all, "reads_all", Q_FIELD_FLAG, .is_required = true),
    Q_JSON_FIELD(ReplicationState, unchanged, "unchanged", Q_FIELD_STRING),
    { 0 },
};

void
replication_state_clear(ReplicationState *state)
{
    q_json_fields_clear(state_fields, state);
    *state = (ReplicationState){ 0 };
}

void
replication_state_read(const char *text, ReplicationState *state)
{
    g_autoptr(JsonObject) object = text != NULL ? q_json_parse_object(text, -1, NULL) : NULL;

    q_json_fields_read(state_fields, object, state);
    state->duration_s = object != NULL ? (double)q_json_int(object, "duration_ms", 0) / 1000 : 0;
}

void
replication_state_check_clock(ReplicationState *state, int64_t now_s)
{
    if (state->last_try_s > now_s) {
        state->last_try_s = 0;
    }
    if (state->last_iteration_s > now_s) {
        state->last_iteration_s = 0;
    }
}

void
replication_state_interrupt(ReplicationState *state)
{
    state->pid = 0;
    state->fail_count++;
    g_free(state->error);
    state->error = g_strdup("the run was interrupted");
}

char *
replication_state_text(const ReplicationState *state)
{
    g_autoptr(JsonObject) object = q_json_fields_write(state_fields, state);

    json_object_set_int_member(object, "duration_ms", (int64_t)(state->duration_s * 1000));
    return q_json_object_text(object, Q_JSON_PRETTY);
}

const char *
replication_job_peer(const ReplicationJob *job, const char *home)
{
    return g_strcmp0(job->target, home) == 0 ? job->source : job->target;
}
