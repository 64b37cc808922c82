#include <string.h>
#include "base/property_string.h"
#include "cfs/client/corosync_test.h"
#include "cfs/client/queries.h"
#include "cluster/cluster_paths.h"
#include "cluster/corosync_conf.h"
#include "cluster/corosync_file.h"
#include "cluster/maps.h"
#include "history/core/diff.h"
#include "history/lookup.h"
#include "monitor/checks/table.h"
#include "sys/file.h"

constexpr guint COROSYNC_TESTS_MAX = 8;

/* Only Corosync can judge its file, so the revision is that which brought the line. */
static void
add_mistake(Survey *survey, FindingKind kind, int line, const char *reason)
{
    FOUND(survey, kind, .file = "corosync.conf", .line = line, .reason = reason,
          .revision = (int64_t)history_line_revision(survey->cfs, "corosync.conf", line));
}

static bool
fails_alike_without(const GPtrArray *lines, guint omitted, const char *message)
{
    g_autoptr(GString) text = g_string_new(NULL);
    g_autoptr(GError) error = NULL;

    for (guint i = 0; i < lines->len; i++) {
        g_string_append(text, i != omitted ? lines->pdata[i] : "\n");
    }
    return !corosync_test(text->str, &error) && strcmp(error->message, message) == 0;
}

/* Returns: the line that Corosync names, or else the first option that this host's file @own lacks,
 * and on which the rejection with @message (nullable) depends; or 0 */
static int
find_corosync_line(const char *text, const char *own, const char *message)
{
    g_autoptr(GPtrArray) lines = history_lines(text);
    const char *place = message != NULL ? strstr(message, "/dev/stdin:") : NULL;

    if (place != NULL) {
        return (int)g_ascii_strtoll(strchr(place, ':') + 1, NULL, 10);
    }
    for (guint i = 0, tests = 0; i < lines->len && tests < COROSYNC_TESTS_MAX; i++) {
        g_autofree char *option = g_strstrip(g_strdup(lines->pdata[i]));
        g_autofree char *whole = g_strconcat(" ", option, "\n", NULL);

        if (!q_matches("(?!config_version)\\w+\\s*:.*", option) || strstr(own, whole) != NULL) {
            continue;
        }
        if (message == NULL || !fails_alike_without(lines, i, message)) {
            return (int)i + 1;
        }
        tests++;
    }
    return 0;
}

/* Each test leaves lines in Corosync's log, and the console polls, so a pass and the line of a
 * rejection are remembered. */
static bool
passes_corosync(const char *text, const char *own, int *line, GError **error)
{
    static GMutex lock;
    static char *tested;
    static bool passed;
    static int found;

    g_mutex_lock(&lock);
    bool is_known = g_strcmp0(text, tested) == 0;
    bool passes = (is_known && passed) || corosync_test(text, error);
    found = is_known ? found : 0;
    if (!passes && found == 0 && (*error)->code == Q_ERROR_INVALID) {
        found = find_corosync_line(text, own, (*error)->message);
    }
    g_free(tested);
    tested = g_strdup(text);
    passed = passes;
    *line = found;
    g_mutex_unlock(&lock);
    return passes;
}

/* Corosync may have loaded a change that is newer than the tree of this check. */
static bool
is_ahead_of_cluster(Survey *survey, int64_t version)
{
    g_autofree char *text = cfs_read(survey->cfs, "corosync.conf", NULL, NULL, NULL);

    return text != NULL && version > corosync_text_version(text);
}

static void
check_local_edits(Survey *survey, const char *text, const char *own)
{
    g_autoptr(CorosyncConf) conf = text != NULL ? corosync_conf_parse(text, NULL) : NULL;
    g_autoptr(GArray) members = conf != NULL ? corosync_conf_nodes(conf) : NULL;
    g_autoptr(ClusterMaps) maps = conf != NULL ? cluster_maps_acquire() : NULL;
    bool is_quorate = cfs_quorate(survey->cfs, NULL);
    bool is_edited =
        !corosync_file_is_committed(own) && !g_str_has_prefix(own, COROSYNC_FALLBACK_MARK);

    for (guint i = 0; members != NULL && i < members->len; i++) {
        const CorosyncNode *member = &g_array_index(members, CorosyncNode, i);
        /* Without quorum, /etc/pve may be outdated. */
        int64_t version = is_quorate && cluster_maps_is_joined(maps, member->id)
                              ? cluster_maps_member_version(maps, member->id)
                              : 0;

        if (g_str_equal(member->name, cfs_client_node(survey->cfs)) && is_edited) {
            version = MAX(version, corosync_text_version(own));
        }
        if (version <= corosync_conf_version(conf) || !is_ahead_of_cluster(survey, version)) {
            continue;
        }
        FOUND(survey,
              cluster_maps_member_version(maps, member->id) > corosync_conf_version(conf)
                  ? FINDING_COROSYNC_EDIT_LOADED
                  : FINDING_COROSYNC_EDITED,
              .node = member->name);
    }
}

void
check_corosync_file(Survey *survey, const char *text)
{
    g_autofree char *own = q_file_read_or_empty(COROSYNC_CONF_FILE);
    bool is_fallback = g_str_has_prefix(own, COROSYNC_FALLBACK_MARK);
    g_autoptr(GError) error = NULL;
    int line = 0;

    if (text != NULL && !passes_corosync(text, own, &line, &error)) {
        add_mistake(survey,
                    error->code == Q_ERROR_INVALID ? FINDING_FILE_INVALID : FINDING_FILE_DOUBTFUL,
                    line, error->message);
    } else if (text != NULL && is_fallback && (line = find_corosync_line(text, own, NULL)) > 0) {
        add_mistake(survey, FINDING_FILE_DOUBTFUL, line,
                    "Corosync did not start with this file; the first new option is here");
    }
    check_local_edits(survey, text, own);
    if (text != NULL && !corosync_file_check_not_replaced(NULL)) {
        FOUND(survey, FINDING_REPLACED_HOST);
    }
    if (is_fallback) {
        FOUND(survey, FINDING_COROSYNC_FALLBACK, .node = survey->node);
    }
}
