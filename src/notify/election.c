#include "notify/election.h"
#include <inttypes.h>
#include "cfs/client/conditions.h"
#include "sys/clock.h"

#define HEARTBEAT_KEY "notify-sender"

enum {
    BEAT_TICKS = 3,
    LISTEN_TICKS = 2, /* between two reads of the sender's heartbeat */
    RIVAL_TICKS = 8,  /* between a sender's checks of its disk, and for a rival */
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
    int64_t ticks;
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

static gboolean
is_fresh(gpointer node, gpointer peer, gpointer unused)
{
    return ((const Peer *)peer)->age_ticks < STALE_TICKS;
}

static gboolean
has_just_beaten(gpointer node, gpointer peer, gpointer unused)
{
    return ((const Peer *)peer)->age_ticks < LISTEN_TICKS;
}

bool
notify_election_hears_sender(const NotifyElection *election)
{
    return g_hash_table_find(election->peers, has_just_beaten, NULL) != NULL;
}

/* An idle cluster reads one heartbeat, whatever its size. All are read while there is no sender. */
static bool
is_to_read(const NotifyElection *election, const Peer *peer, bool lower)
{
    if (election->claims) {
        return lower
               && (election->claimed_ticks < BEAT_TICKS || election->ticks % RIVAL_TICKS == 0);
    }
    return g_hash_table_find(election->peers, is_fresh, NULL) == NULL
           || (peer->age_ticks < STALE_TICKS && election->ticks % LISTEN_TICKS == 0);
}

static bool
is_beating(NotifyElection *election, CfsClient *cfs, const char *node, bool online, bool lower)
{
    Peer *peer = g_hash_table_lookup(election->peers, node);

    if (peer == NULL) {
        peer = g_new0(Peer, 1);
        peer->age_ticks = STALE_TICKS;
        g_hash_table_insert(election->peers, g_strdup(node), peer);
    }
    bool reads = online && is_to_read(election, peer, lower);
    g_autofree char *beat = reads ? cfs_status_get(cfs, node, HEARTBEAT_KEY, NULL) : NULL;

    if (!online || (reads && beat == NULL)) {
        peer->age_ticks = STALE_TICKS;
    } else if (reads && g_strcmp0(beat, peer->beat) != 0) {
        g_free(peer->beat);
        *peer = (Peer){ .beat = g_steal_pointer(&beat) };
    } else if (peer->age_ticks < STALE_TICKS) {
        peer->age_ticks++;
    }
    return peer->age_ticks < STALE_TICKS;
}

static gboolean
has_left(gpointer node, gpointer peer, gpointer list)
{
    return !json_object_has_member(list, node);
}

/* A sender needs its disk for the queue and for the mail spool, and probably its uplinks to reach
 * the targets. Returns: 0 if @node lacks neither */
static int
handicap_of(CfsClient *cfs, const char *node)
{
    g_autoptr(GPtrArray) conditions = cfs_conditions_read(cfs, node);

    return node_conditions_find(conditions, NODE_CANNOT_WRITE, NULL) != NULL ? 2
           : node_conditions_find(conditions, NODE_UPLINK, NULL) != NULL     ? 1
                                                                             : 0;
}

static bool
leaves_it_to_others(CfsClient *cfs, JsonObject *list)
{
    int handicap = handicap_of(cfs, NULL);
    g_autoptr(GList) names = handicap == 0 ? NULL : json_object_get_members(list);

    for (GList *name = names; name != NULL; name = name->next) {
        if (q_json_bool(q_json_object(list, name->data), "online", false)
            && handicap_of(cfs, name->data) < handicap) {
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
        bool online = q_json_bool(member, "online", false), lower = is_lower(members, member);

        if (!g_str_equal(name->data, cfs_client_node(cfs))
            && is_beating(election, cfs, name->data, online, lower)) {
            any_beats = true;
            lower_beats = lower_beats || lower;
        }
    }
    g_hash_table_foreach_remove(election->peers, has_left, list);
    bool yields = (election->claims ? election->ticks % RIVAL_TICKS == 0 : !any_beats)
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
    election->ticks++;
    /* In the first tick, a rival's claim may still be on its way. */
    return election->claims && election->claimed_ticks > 1;
}
