#include "ha/core/insight/world_view.h"
#include "ha/core/crm/crm_priv.h"

typedef struct {
    HaRound round; /* first */
    HaEnv env;
} OwnRound;

static HaTime
view_now(HaEnv *env)
{
    return (HaTime){ 0, 0 };
}

static void
view_emit(HaEnv *env, const HaEvent *event)
{
}

static void
own_round_free(gpointer data)
{
    OwnRound *own = data;

    round_end(&own->round);
    crm_free(own->round.crm);
    g_free(own);
}

/* Nothing is asked of leases here: that a node is lost is never decided in a view. */
HaView *
ha_view_new(const HaWorld *world, const HaTiming *timing, const char *node)
{
    OwnRound *own = g_new0(OwnRound, 1);
    HaRound *round = &own->round;

    own->env = (HaEnv){ .node = node, .timing = timing, .now = view_now, .emit = view_emit };
    round_begin(round, crm_new(&own->env), &own->env, world, world->status);
    round_read_local_managers(round);
    round_update_nodes(round);
    round_build_usage(round);
    round_compile_rules(round);
    return ha_view_of_round(round, own_round_free);
}
