#include "base/format_version.h"
#include <string.h>
#include "base/error.h"

enum { FORMAT_MAX = 9999 };

static int
leading_number(const char *text)
{
    guint64 number = g_ascii_isdigit(*text) ? g_ascii_strtoull(text, NULL, 10) : 0;

    return number <= FORMAT_MAX ? (int)number : 0;
}

int
format_version_of(const char *release)
{
    const char *suffix = strstr(release, "+format");

    if (suffix != NULL) {
        return leading_number(suffix + strlen("+format"));
    }
    return g_str_has_prefix(release, "0.") ? leading_number(release + strlen("0.")) : 0;
}

static char *
describe_format(int format)
{
    if (format == 0) {
        return g_strdup("offline");
    }
    return format <= FORMAT_VERSION_UNREPORTED ? g_strdup("release 0.4.0 or older")
                                               : g_strdup_printf("release 0.%d.0", format);
}

bool
format_version_check_node(int cluster_version, const char *node, int format, GError **error)
{
    g_autofree char *release = describe_format(format);

    if (format < cluster_version && cluster_version > FORMAT_VERSION_OLDEST) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED,
                           "node '%s' runs %s, which cannot take part in a cluster of version %d. "
                           "Upgrade it to the release of the other nodes",
                           node, release, cluster_version);
    }
    if (format < FORMAT_VERSION_OLDEST) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED,
                           "node '%s' runs %s, and running nodes may differ by only one release. "
                           "Upgrade it to 0.%d.0, and further once no node is older than that",
                           node, release, FORMAT_VERSION_OLDEST);
    }
    if (format > cluster_version + 1) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED,
                           "node '%s' runs %s, which is more than one release ahead of the "
                           "cluster's version %d. Upgrade all other nodes first, one release at a "
                           "time",
                           node, release, cluster_version);
    }
    return true;
}

static void
member_clear(gpointer data)
{
    g_free(((MemberFormat *)data)->node);
}

ClusterVersion *
cluster_version_new(int version)
{
    ClusterVersion *cluster = g_new0(ClusterVersion, 1);

    cluster->version = version;
    cluster->members = g_array_new(FALSE, FALSE, sizeof(MemberFormat));
    g_array_set_clear_func(cluster->members, member_clear);
    return cluster;
}

void
cluster_version_add(ClusterVersion *cluster, const char *node, int format)
{
    MemberFormat member = { g_strdup(node), format };

    g_array_append_val(cluster->members, member);
}

void
cluster_version_free(ClusterVersion *cluster)
{
    if (cluster != NULL) {
        g_array_unref(cluster->members);
        g_free(cluster);
    }
}

JsonObject *
cluster_version_json(const ClusterVersion *cluster)
{
    JsonObject *object = json_object_new();
    JsonObject *formats = json_object_new();

    for (guint i = 0; i < cluster->members->len; i++) {
        const MemberFormat *member = &g_array_index(cluster->members, MemberFormat, i);

        json_object_set_int_member(formats, member->node, member->format);
    }
    json_object_set_int_member(object, "version", cluster->version);
    json_object_set_object_member(object, "formats", formats);
    return object;
}

ClusterVersion *
cluster_version_from_json(JsonObject *object)
{
    ClusterVersion *cluster =
        cluster_version_new((int)q_json_int(object, "version", FORMAT_VERSION_OLDEST));
    JsonObject *formats = q_json_object(object, "formats");
    g_autoptr(GList) nodes = formats != NULL ? json_object_get_members(formats) : NULL;

    for (const GList *node = nodes; node != NULL; node = node->next) {
        cluster_version_add(cluster, node->data, (int)q_json_int(formats, node->data, 0));
    }
    return cluster;
}

char *
cluster_version_holders(const ClusterVersion *cluster, int version)
{
    GString *text = g_string_new(NULL);

    for (guint i = 0; cluster->version < version && i < cluster->members->len; i++) {
        const MemberFormat *member = &g_array_index(cluster->members, MemberFormat, i);

        if (member->format < version) {
            g_autofree char *release = describe_format(member->format);

            g_string_append_printf(text, "%s%s (%s)", text->len > 0 ? ", " : "", member->node,
                                   release);
        }
    }
    return g_string_free(text, text->len == 0);
}

static bool
has_offline_member(const ClusterVersion *cluster)
{
    for (guint i = 0; i < cluster->members->len; i++) {
        if (g_array_index(cluster->members, MemberFormat, i).format == 0) {
            return true;
        }
    }
    return false;
}

bool
cluster_version_check(const ClusterVersion *cluster, int version, const char *what, GError **error)
{
    if (cluster->version >= version) {
        return true;
    }
    g_autofree char *holders = cluster_version_holders(cluster, version);
    if (holders == NULL) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED,
                           "%s needs cluster version %d, and the cluster has version %d. All nodes "
                           "are upgraded, so the version rises as soon as the cluster has quorum",
                           what, version, cluster->version);
    }
    return q_set_error(error, Q_ERROR_UNSUPPORTED,
                       "%s needs cluster version %d, and the cluster has version %d. First upgrade "
                       "%s%s",
                       what, version, cluster->version, holders,
                       has_offline_member(cluster)
                           ? ". Start an offline node, or remove it with 'pvecm delnode'"
                           : "");
}

bool
cluster_version_check_member(const ClusterVersion *cluster, const char *node, GError **error)
{
    for (guint i = 0; i < cluster->members->len; i++) {
        const MemberFormat *member = &g_array_index(cluster->members, MemberFormat, i);

        if (member->format != 0 && strcmp(member->node, node) == 0) {
            return format_version_check_node(cluster->version, node, member->format, error);
        }
    }
    return true;
}

GPtrArray *
cluster_version_refusals(const ClusterVersion *cluster)
{
    GPtrArray *refusals = g_ptr_array_new_with_free_func(g_free);

    for (guint i = 0; i < cluster->members->len; i++) {
        const MemberFormat *member = &g_array_index(cluster->members, MemberFormat, i);
        g_autoptr(GError) error = NULL;

        if (!cluster_version_check_member(cluster, member->node, &error)) {
            g_ptr_array_add(refusals, g_strdup(error->message));
        }
    }
    return refusals;
}
