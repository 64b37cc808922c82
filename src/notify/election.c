#include "notify/election.h"
#include <inttypes.h>
#include "cfs/conditions.h"
#include "sys/clock.h"

#define HEARTBEAT_KEY "notify-sender"

enum {
    BEAT_TICKS = 2,
    STALE_TICKS = 8,
    RANK_TICKS = 2, /* head start of each lower node */
};

typedef struct {
    char *beat; /* as last read, or NULL */
    int age_ticks;
} Peer;

struct NotifyElection {
    GHashTable *peers; /* name -> Peer */
    bool claims;
    int64_t claimed_ticks;
    int vacant_ticks;
};

static void
peer_free(gpointer data)
{
    g_free(((Peer *)data)->beat);
    g_free(data);
}

NotifyElection *
notify_election_new(void)
{
    NotifyElection *election = g_new0(NotifyElection, 1);

    election->peers = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, peer_free);
    return election;
}

void
notify_election_pause(NotifyElection *election)
{
    election->claimed_ticks = 0;
    election->vacant_ticks = 0;
}

static bool
is_lower(JsonObject *members, JsonObject *member)
{
    JsonObject *self =
        q_json_object(q_json_object(members, "nodelist"), q_json_string(members, "nodename", ""));

    return self != NULL && q_json_int(member, "id", 0) < q_json_int(self, "id", 0);
}

int
notify_member_rank(JsonObject *members)
{
    JsonObject *list = q_json_object(members, "nodelist");
    g_autoptr(GList) names = list != NULL ? json_object_get_members(list) : NULL;
    int rank = 0;

    for (GList *name = names; name != NULL; name = name->next) {
        JsonObject *member = q_json_object(list, name->data);

        rank += q_json_bool(member, "online", false) && is_lower(members, member);
    }
    return rank;
}

static bool
is_beating(NotifyElection *election, CfsClient *cfs, const char *node, bool online)
{
    Peer *peer = g_hash_table_lookup(election->peers, node);
    g_autofree char *beat = online ? cfs_status_get(cfs, node, HEARTBEAT_KEY, NULL) : NULL;

    if (peer == NULL) {
        peer = g_new0(Peer, 1);
        g_hash_table_insert(election->peers, g_strdup(node), peer);
    }
    if (beat == NULL) {
        peer->age_ticks = STALE_TICKS;
    } else if (g_strcmp0(beat, peer->beat) != 0) {
        g_free(peer->beat);
        *peer = (Peer){ .beat = g_steal_pointer(&beat) };
    } else if (peer->age_ticks < STALE_TICKS) {
        peer->age_ticks++;
    }
    return peer->age_ticks < STALE_TICKS;
}

static bool
can_write(CfsClient *cfs, const char *node)
{
    g_autoptr(GPtrArray) conditions = cfs_conditions_read(cfs, node);

    return node_conditions_find(conditions, NODE_CANNOT_WRITE, NULL) == NULL;
}

/* A sender needs its disk for the queue and for the mail spool. */
static bool
leaves_it_to_others(CfsClient *cfs, JsonObject *list)
{
    g_autoptr(GList) names = can_write(cfs, NULL) ? NULL : json_object_get_members(list);

    for (GList *name = names; name != NULL; name = name->next) {
        if (q_json_bool(q_json_object(list, name->data), "online", false)
            && can_write(cfs, name->data)) {
            return true;
        }
    }
    return false;
}

bool
notify_election_tick(NotifyElection *election, CfsClient *cfs, JsonObject *members)
{
    JsonObject *list = q_json_object(members, "nodelist");
    g_autoptr(GList) names = list != NULL ? json_object_get_members(list) : NULL;
    bool any_beats = false, lower_beats = false;

    if (g_list_length(names) <= 1) {
        return true;
    }
    for (GList *name = names; name != NULL; name = name->next) {
        JsonObject *member = q_json_object(list, name->data);

        if (!g_str_equal(name->data, cfs_client_node(cfs))
            && is_beating(election, cfs, name->data, q_json_bool(member, "online", false))) {
            any_beats = true;
            lower_beats = lower_beats || is_lower(members, member);
        }
    }
    bool yields = (election->claims ? election->claimed_ticks % BEAT_TICKS == 0 : !any_beats)
                  && leaves_it_to_others(cfs, list);
    if (election->claims && (lower_beats || yields)) {
        election->claims = false;
        cfs_status_set(cfs, HEARTBEAT_KEY, "", NULL); /* else it becomes stale */
    }
    if (!election->claims) {
        election->vacant_ticks = any_beats || yields ? 0 : election->vacant_ticks + 1;
        election->claims = election->vacant_ticks > RANK_TICKS * notify_member_rank(members);
        election->claimed_ticks = 0;
    }
    if (election->claims && election->claimed_ticks++ % BEAT_TICKS == 0) {
        g_autofree char *beat = g_strdup_printf("%" PRId64, q_clock_mono_ms());
        cfs_status_set(cfs, HEARTBEAT_KEY, beat, NULL);
    }
    /* In the first tick, a rival's claim may still be on its way. */
    return election->claims && election->claimed_ticks > 1;
}
