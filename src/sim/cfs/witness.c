#include "sim/cfs/witness.h"
#include "sim/cfs/point.h"
#include "sim/cfs/world_priv.h"

typedef struct {
    SimNode *node;
    uint64_t process;
    WitnessWish wish;
    ReplicaInput answer;
} Question;

static void
question_free(Question *question)
{
    g_array_unref(question->wish.members);
    g_free(question);
}

void
sim_witness_new(SimWorld *world)
{
    SimWitness *witness = g_new0(SimWitness, 1);

    witness->reg = witness_register_new(SIM_WITNESS_ID, 0);
    witness->granted = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    world->witness = witness;
}

void
sim_witness_free(SimWorld *world)
{
    SimWitness *witness = world->witness;

    if (witness == NULL) {
        return;
    }
    witness_register_free(witness->reg);
    g_free(witness->backup);
    g_clear_pointer(&witness->word_members, g_array_unref);
    g_hash_table_unref(witness->granted);
    g_free(witness);
    world->witness = NULL;
}

static void
note_word(SimWitness *witness)
{
    g_clear_pointer(&witness->word_members, g_array_unref);
    witness->word_members = g_array_copy(witness->reg->members);
    witness->word = witness->reg->epoch;
}

void
sim_witness_copy(SimWorld *to, const SimWorld *from)
{
    SimWitness *witness = to->witness;
    const SimWitness *before = from->witness;

    g_free(witness->backup);
    witness->backup = witness_register_text(before->reg);
    sim_witness_restore(to);
    note_word(witness);
}

void
sim_witness_restore(SimWorld *world)
{
    SimWitness *witness = world->witness;

    witness_register_free(witness->reg);
    witness->reg = witness_register_parse(witness->backup, NULL);
}

static char *
plan_key(uint64_t number, uint64_t plan)
{
    return g_strdup_printf("%lu/%lx", (unsigned long)number, (unsigned long)plan);
}

bool
sim_witness_granted(const SimWorld *world, Epoch plan)
{
    const SimWitness *witness = world->witness;
    g_autofree char *key = plan_key(plan.number, plan.plan);

    return witness != NULL && g_hash_table_contains(witness->granted, key);
}

bool
sim_witness_would(const SimWorld *world, uint64_t id, uint64_t installed, const GArray *databases)
{
    const SimWitness *witness = world->witness;

    if (witness == NULL || id != witness->reg->id) {
        return false;
    }
    bool same = databases->len == witness->word_members->len;
    for (guint i = 0; same && i < databases->len; i++) {
        same = g_array_index(databases, uint64_t, i)
               == g_array_index(witness->word_members, uint64_t, i);
    }
    return same || installed >= witness->word;
}

/* ------------------------------------------------------------------ questions */

static void
on_answer(SimWorld *world, gpointer data, uint64_t number)
{
    Question *question = data;
    SimNode *node = question->node;

    if (!world->ending && node->process == question->process && (node->frozen || node->stopped)) {
        sim_at(world, world->now_us + 50 * SIM_MS, on_answer, question, 0);
        return;
    }
    if (!world->ending && node->process == question->process && sim_serves(node)) {
        sim_step(node, &question->answer);
    }
    question_free(question);
}

static bool
reaches(const SimWorld *world, const SimNode *node)
{
    const SimWitness *witness = world->witness;

    return !witness->off && !(witness->cut & 1u << node->number) && node->powered && !node->frozen;
}

static void
set_register(SimWorld *world, Question *question)
{
    SimWitness *witness = world->witness;
    WitnessRegister *reg = witness->reg;
    ReplicaInput *answer = &question->answer;

    if (reg->cluster == 0) {
        reg->cluster = question->wish.cluster; /* enrolled by the first that asks */
    }
    WitnessVerdict verdict = witness_register_try(reg, &question->wish);
    answer->witness.granted = verdict == WITNESS_GRANTED;
    answer->witness.epoch = reg->epoch;
    answer->witness.others = verdict == WITNESS_OTHERS;
    answer->witness.text = verdict == WITNESS_OTHERS ? "has given its word to others"
                           : verdict == WITNESS_OLD  ? "is an old copy of itself"
                                                     : "";
    if (verdict == WITNESS_GRANTED) {
        note_word(witness);
        g_hash_table_add(witness->granted, plan_key(reg->epoch, reg->plan));
    }
    sim_trace(world, "witness, asked by %s for %lu/%lx: %d, holds %lu", question->node->name,
              (unsigned long)question->wish.epoch, (unsigned long)question->wish.plan, verdict,
              (unsigned long)reg->epoch);
}

static void
on_question(SimWorld *world, gpointer data, uint64_t number)
{
    Question *question = data;
    QRandom *random = &world->random;
    const SimWitness *witness = world->witness;
    int64_t way_us = witness != NULL && witness->slow
                         ? q_random_between(random, 300 * SIM_MS, 6 * SIM_S)
                         : q_random_between(random, 300, 15 * SIM_MS);

    if (world->ending) {
        question_free(question);
        return;
    }
    if (witness != NULL && reaches(world, question->node)) {
        set_register(world, question);
        way_us += witness->delay_us / 6;
    } else {
        question->answer.witness.text = "does not respond";
        way_us = q_random_between(random, 1 * SIM_MS, 3 * SIM_S);
    }
    if (question->answer.witness.granted && q_random_chance(random, 0.05) && world->loss > 0) {
        /* It is set, and the asker is never told so. */
        question->answer.witness.granted = false;
        question->answer.witness.epoch = 0;
        question->answer.witness.text = "does not respond";
    }
    sim_at(world, world->now_us + way_us, on_answer, question, 0);
}

bool
sim_witness_is_event(SimFunc func)
{
    return func == on_question || func == on_answer;
}

/* What the register is told to be installed must be, on one of the disks that the question names:
 * it gives itself to others on that word (S3). A disk may have been replaced since. */
static void
check_vouched(const SimNode *node, const ReplicaEffect *effect)
{
    const SimWorld *world = node->world;
    uint64_t newest = 0;
    guint found = 0;

    for (uint32_t d = 0; d < world->n_nodes; d++) {
        SimPoint point;
        if (!sim_point_of(&world->nodes[d].disk, &point)) {
            continue;
        }
        for (guint i = 0; i < effect->witness.members->len; i++) {
            if (g_array_index(effect->witness.members, uint64_t, i) == point.database) {
                newest = MAX(newest, point.installed.number);
                found++;
            }
        }
    }
    if (found == effect->witness.members->len && newest < effect->witness.installed) {
        sim_violate(node->world, 3, "%s vouches for epoch %lu, its members have %lu", node->name,
                    (unsigned long)effect->witness.installed, (unsigned long)newest);
    }
}

void
sim_witness_asked(SimNode *node, const ReplicaEffect *effect)
{
    SimWorld *world = node->world;
    const SimWitness *witness = world->witness;
    Question *question = g_new0(Question, 1);
    bool slow = witness != NULL && witness->slow;

    check_vouched(node, effect);
    question->node = node;
    question->process = node->process;
    question->wish = (WitnessWish){ .id = effect->witness.witness,
                                    .cluster = effect->witness.cluster,
                                    .epoch = effect->witness.plan.number,
                                    .plan = effect->witness.plan.plan,
                                    .installed = effect->witness.installed,
                                    .others = effect->witness.others,
                                    .members = g_array_copy(effect->witness.members) };
    question->answer =
        (ReplicaInput){ .kind = REPLICA_WITNESS, .witness = { .serial = effect->witness.serial } };
    sim_at(world,
           world->now_us + (witness != NULL ? witness->delay_us * 5 / 6 : 0)
               + (slow ? q_random_between(&world->random, 300 * SIM_MS, 6 * SIM_S)
                       : q_random_between(&world->random, 300, 15 * SIM_MS)),
           on_question, question, 0);
}
