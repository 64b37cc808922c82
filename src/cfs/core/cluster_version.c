#include "cfs/core/replica_priv.h"

/*
 * The cluster version (base/format_version.h) in the protocol. It is a record, so no change of the
 * tree can lower it. Before each STATE, a member reports its format version and the cluster version
 * that it has accepted. A member below the cluster version gets into no plan: its STATE, PLAN and
 * REFORM count as lost messages.
 */
#define RECORD_KEY "version"

static int
read_number(QReader *reader)
{
    return (int)q_get_var_max(reader, G_MAXINT);
}

static int
stored_version(const Records *records)
{
    GBytes *value = records_get(records, RECORD_KEY);
    QReader reader;

    if (value == NULL) {
        return 0;
    }
    q_reader_init_bytes(&reader, value);
    return read_number(&reader);
}

int
record_cluster_version(const Records *records)
{
    int stored = stored_version(records);

    return MAX(stored, FORMAT_VERSION_OLDEST);
}

void
update_cluster_version(Update *update, int version)
{
    update_add_change(update, CHANGE_CLUSTER_VERSION)->number = version;
}

UpdateCode
cluster_version_apply(Edit *edit, const UpdateChange *change)
{
    if (change->number > G_MAXINT) {
        return UPDATE_BAD;
    }
    if (change->number > stored_version(edit->state->records)) {
        GByteArray *value = g_byte_array_new();

        q_put_var(value, (uint64_t)change->number);
        edit_record(edit, RECORD_KEY, g_byte_array_free_to_bytes(value));
    }
    return UPDATE_DONE;
}

void
cluster_version_put_report(const Replica *r, GByteArray *message)
{
    q_put_var(message, (uint64_t)r->format);
    q_put_var(message, (uint64_t)record_cluster_version(r->accepted->records));
}

void
cluster_version_read_report(Replica *r, const MessageHeader *header, QReader *reader)
{
    Member *member = replica_member(r, header->node_id);
    const Config *config = replica_config(r);
    int format = read_number(reader);
    int version = read_number(reader);

    if (member == NULL || reader->failed) {
        return;
    }
    member->format = format;
    member->format_incarnation = header->incarnation;
    /* A node that has missed the raise would otherwise propose plans that the others reject. */
    if (config == NULL || config->cluster == header->cluster) {
        r->reported_version = MAX(r->reported_version, version);
    }
}

static int
format_of(const Replica *r, const Member *member, uint64_t incarnation)
{
    if (member->node_id == r->node_id) {
        return r->format;
    }
    return member->format_incarnation == incarnation ? member->format : FORMAT_VERSION_UNREPORTED;
}

static int
required_format(const Replica *r)
{
    return MAX(record_cluster_version(r->accepted->records), r->reported_version);
}

bool
cluster_version_admits(Replica *r, Member *member, uint64_t incarnation)
{
    member->is_refused =
        member->node_id != r->node_id && format_of(r, member, incarnation) < required_format(r);
    return !member->is_refused;
}

bool
cluster_version_plan_has(const Replica *r, int format)
{
    for (guint i = 0; i < r->members->len; i++) {
        const Member *member = &g_array_index(r->members, Member, i);

        if (member->in_plan && format_of(r, member, member->incarnation) < format) {
            return false;
        }
    }
    return true;
}

char *
cluster_version_obstacle(const Replica *r)
{
    if (required_format(r) > r->format) {
        return g_strdup_printf("the cluster has version %d, and this node's release only %d: "
                               "upgrade this node",
                               required_format(r), r->format);
    }
    for (guint i = 0; i < r->members->len; i++) {
        if (g_array_index(r->members, Member, i).is_refused) {
            return g_strdup_printf("other nodes run a release that is older than the cluster's "
                                   "version %d: upgrade those that 'pvecm status' names",
                                   required_format(r));
        }
    }
    return NULL;
}

int
replica_cluster_version(const Replica *r)
{
    return record_cluster_version(r->visible->records);
}

int
replica_member_format(const Replica *r, uint32_t node_id)
{
    const Member *member = replica_member(r, node_id);

    if (node_id == r->node_id) {
        return r->format;
    }
    if (member == NULL) {
        return 0;
    }
    if (member->has_state) {
        return format_of(r, member, member->incarnation);
    }
    return member->is_refused ? MAX(member->format, FORMAT_VERSION_UNREPORTED) : member->format;
}
