#include "api/revisions/revisions_priv.h"
#include <inttypes.h>
#include <string.h>
#include "base/sorted.h"
#include "sys/clock.h"
#include "sys/paths.h"

bool
api_parse_time(const char *name, const char *text, int64_t *time_s, GError **error)
{
    static const char units[] = "smhdw";
    static const int64_t unit_s[] = { 1, 60, 3600, 86400, 604800 };

    if (q_matches("@[0-9]{1,12}", text)) {
        *time_s = g_ascii_strtoll(text + 1, NULL, 10);
        return true;
    }
    if (q_matches("[0-9]{1,9}([smhdw]|min)", text)) {
        char *unit;
        int64_t count = g_ascii_strtoll(text, &unit, 10);

        *time_s = q_clock_wall_s() - (count * unit_s[strchr(units, *unit) - units]);
        return true;
    }
    const char *rest = q_matches("\\d{4}-\\d\\d-\\d\\d", text)     ? " 00:00:00"
                       : q_matches(".{10}[ T]\\d\\d:\\d\\d", text) ? ":00"
                                                                   : "";
    g_autofree char *whole = g_strconcat(text, rest, NULL);
    g_autoptr(GTimeZone) zone = g_time_zone_new_local();
    g_autoptr(GDateTime) time = g_date_time_new_from_iso8601(whole, zone);
    if (time == NULL) {
        return api_blame(error, name,
                         "expected @EPOCH, 'YYYY-MM-DD HH:MM:SS' or an age such as 10m, 12h or 7d");
    }
    *time_s = g_date_time_to_unix(time);
    return true;
}

static bool
is_within(const char *path, const char *prefix)
{
    size_t length = strlen(prefix);

    return length == 0
           || (strncmp(path, prefix, length) == 0 && (path[length] == '\0' || path[length] == '/'));
}

char *
selection_parse_path(const char *given, const char *node, GError **error)
{
    g_autofree char *absolute = g_canonicalize_filename(given != NULL ? given : "", Q_PVE_DIR);

    if (!is_within(absolute, Q_PVE_DIR)) {
        api_blame(error, "path", "it is not in " Q_PVE_DIR);
        return NULL;
    }
    const char *relative = absolute + strlen(Q_PVE_DIR);
    relative += *relative == '/';
    /* These two are links to directories of this node. */
    g_autofree char *path =
        is_within(relative, "local") ? g_strconcat("nodes/", node, relative + strlen("local"), NULL)
        : is_within(relative, "qemu-server") ? g_strconcat("nodes/", node, "/", relative, NULL)
                                             : g_strdup(relative);
    return history_key(path);
}

typedef struct {
    const RevisionArgs *args;
    const char *path;
    int64_t since_s;
} Filter;

static bool
passes(const Filter *filter, const HistoryVersion *version)
{
    return version->time_s >= filter->since_s
           && (filter->args->revision == 0 || version->revision == (uint64_t)filter->args->revision)
           && (strcmp(version->key, filter->path) == 0 || is_within(version->path, filter->path));
}

/* Returns: the first revision that the caller may see of files that belong to @vmid */
static uint64_t
first_visible(ApiCall *call, const HistoryLog *log, uint32_t vmid, const RevisionArgs *args)
{
    g_autofree char *key = history_vm_key(vmid);

    if (vmid == 0 || (api_is_root(call) && args->vmid == 0)) {
        return 0;
    }
    /* A permission on an unused ID is meant for the next VM. */
    if (!history_version_exists(history_log_at(log, key, UINT64_MAX)) && !api_is_root(call)) {
        return UINT64_MAX;
    }
    return history_log_vm_since(log, vmid);
}

static void
select_file(Selection *selection, const Filter *filter, const char *key, uint64_t first_revision)
{
    g_autoptr(GArray) changes = history_log_changes(selection->log, key);
    const GPtrArray *file = g_hash_table_lookup(selection->log->files, key);
    const HistoryVersion *oldest = file->pdata[0];

    if ((oldest->is_oldest || !oldest->is_creation) && oldest->revision >= first_revision
        && passes(filter, oldest)) {
        g_ptr_array_add(selection->expired, oldest->path);
    }
    for (guint i = 0; i < changes->len; i++) {
        const HistoryChange *change = &g_array_index(changes, HistoryChange, i);

        if (change->after->revision >= first_revision && passes(filter, change->after)) {
            g_array_append_vals(selection->changes, change, 1);
        }
    }
}

Selection *
selection_read(ApiCall *call, const RevisionArgs *args, GError **error)
{
    g_autoptr(Selection) selection = g_new0(Selection, 1);
    g_autofree char *path = selection_parse_path(args->path, call->node, error);
    Filter filter = { args, path, INT64_MIN };

    selection->changes = g_array_new(FALSE, FALSE, sizeof(HistoryChange));
    selection->expired = g_ptr_array_new();
    if (path == NULL
        || (args->since != NULL && !api_parse_time("since", args->since, &filter.since_s, error))) {
        return NULL;
    }
    CfsClient *cfs = api_cfs(call, error);
    selection->store = cfs != NULL ? history_read(cfs, &selection->problem, error) : NULL;
    if (selection->store == NULL) {
        return NULL;
    }
    selection->log = history_store_log(selection->store);
    if (selection->problem != NULL) {
        g_autofree char *text =
            g_strconcat("the history of this node may be incomplete: ", selection->problem, NULL);

        api_caution(call, text);
    }
    g_autoptr(GPtrArray) keys = q_sorted_keys(selection->log->files);
    /* An outdated history may not know that an ID has a new VM. */
    bool shows_vms = selection->problem == NULL || api_is_root(call);
    for (guint i = 0; i < keys->len; i++) {
        uint32_t vmid = history_vmid(keys->pdata[i]);

        if ((args->vmid == 0 || args->vmid == vmid) && (vmid == 0 || shows_vms)
            && revisions_may_read(call, keys->pdata[i])) {
            select_file(selection, &filter, keys->pdata[i],
                        first_visible(call, selection->log, vmid, args));
        }
    }
    if (args->revision != 0 && selection->changes->len == 0) {
        q_set_error(error, Q_ERROR_NOT_FOUND, "revision %" PRId64 " is not in the history%s%s",
                    args->revision, *path != '\0' ? " of " : "", path);
        return NULL;
    }
    return g_steal_pointer(&selection);
}

uint64_t
selection_first(const Selection *selection, const char *key)
{
    for (guint i = 0; i < selection->changes->len; i++) {
        const HistoryVersion *version = g_array_index(selection->changes, HistoryChange, i).after;

        if (strcmp(version->key, key) == 0) {
            return version->revision;
        }
    }
    return UINT64_MAX;
}

void
selection_free(Selection *selection)
{
    g_array_unref(selection->changes);
    g_ptr_array_unref(selection->expired);
    history_store_free(selection->store);
    g_free(selection->problem);
    g_free(selection);
}
