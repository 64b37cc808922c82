#include "replication/core/replica.h"

static GPtrArray *
volumes_of(const char *first, const char *second)
{
    GPtrArray *volumes = g_ptr_array_new();

    g_ptr_array_add(volumes, (gpointer)first);
    if (second != NULL) {
        g_ptr_array_add(volumes, (gpointer)second);
    }
    return volumes;
}

/* What a process that is killed now leaves to the next one. */
static Replica *
crash(Replica *replica)
{
    g_autofree char *text = replica_text(replica);
    Replica *again = replica_parse(text, NULL);

    g_assert_nonnull(again);
    replica_record_free(replica);
    return again;
}

static Replica *
settle(Replica *replica)
{
    replica = crash(replica);
    switch (replica_duty(replica)) {
    case REPLICA_DROP_PARTS:
        replica_dropped(replica);
        break;
    case REPLICA_FINISH_APPLY:
        replica_applied(replica);
        break;
    case REPLICA_NOTHING_TO_DO:
        break;
    }
    return replica;
}

/* A crash in each state: the newest complete generation is what there is afterwards. */
static void
test_crashes(void)
{
    g_autoptr(GPtrArray) volumes = volumes_of("local:100/a.raw", NULL);
    Replica *replica = replica_record_new("100-0", 100);

    g_assert_false(replica_usable(replica, volumes, NULL));
    for (int64_t seq = 1; seq < 5; seq++) {
        replica_begin(replica, "node1", volumes);
        replica = settle(replica);
        g_assert_cmpint(replica_newest(replica)->seq, ==, seq - 1);
        g_assert_cmpint(replica_usable(replica, volumes, NULL), ==, seq > 1);
        g_assert_cmpint(replica_is_partial(replica, "local:100/a.raw"), ==, seq == 1);

        replica_begin(replica, "node1", volumes);
        replica_complete(replica, seq, "id", 1000 + seq);
        g_assert_true(replica_usable(replica, volumes, NULL)); /* its parts are all there */
        replica = settle(replica);
        g_assert_cmpint(replica_newest(replica)->seq, ==, seq);
        g_assert_cmpint(replica_newest(replica)->time_s, ==, 1000 + seq);
        g_assert_true(replica_usable(replica, volumes, NULL));
        g_assert_false(replica_is_partial(replica, "local:100/a.raw"));
    }
    replica_record_free(replica);
}

/* A disk that is newer than the copy keeps the guest from starting from it. */
static void
test_new_disk(void)
{
    g_autoptr(GPtrArray) one = volumes_of("local:100/a.raw", NULL);
    g_autoptr(GPtrArray) two = volumes_of("local:100/a.raw", "local:100/b.raw");
    g_autoptr(Replica) replica = replica_record_new("100-0", 100);
    const char *missing = NULL;

    replica_begin(replica, "node1", one);
    replica_complete(replica, 1, "id", 1);
    replica_applied(replica);
    g_assert_false(replica_usable(replica, two, &missing));
    g_assert_cmpstr(missing, ==, "local:100/b.raw");
    replica_begin(replica, "node1", two);
    g_assert_true(replica_is_partial(replica, "local:100/b.raw"));
    g_assert_false(replica_is_partial(replica, "local:100/a.raw"));
    /* The copy was cut off: what is there of the second disk is no disk to start from. */
    replica_dropped(replica);
    g_assert_cmpint(replica->state, ==, REPLICA_IDLE);
    g_assert_null(replica_half(replica, one));
    g_assert_cmpstr(replica_half(replica, two), ==, "local:100/b.raw");
    replica_begin(replica, "node1", two);
    replica_complete(replica, 2, "id", 2);
    g_assert_null(replica_half(replica, two));
    replica_applied(replica);
    g_assert_null(replica_half(replica, two));
}

static void
test_promotion(void)
{
    g_autoptr(GPtrArray) volumes = volumes_of("local:100/a.raw", NULL);
    g_autoptr(Replica) replica = replica_record_new("100-0", 100);

    replica_begin(replica, "node1", volumes);
    replica_complete(replica, 3, "id", 1);
    replica_applied(replica);
    replica_promote(replica);
    g_assert_false(replica_usable(replica, volumes, NULL)); /* it is the guest's disk now */
    replica_yield(replica);
    g_assert_false(replica_has(replica, "local:100/a.raw"));
    g_assert_cmpint(replica->state, ==, REPLICA_EMPTY);
}

/* Written to in place, for a guest that moves: nothing to start from, until all of it is there. */
static void
test_open(void)
{
    g_autoptr(GPtrArray) volumes = volumes_of("local:100/a.raw", NULL);
    Replica *replica = replica_record_new("100-0", 100);

    replica_begin(replica, "node1", volumes);
    replica_complete(replica, 1, "id", 1);
    replica_applied(replica);
    replica_open(replica);
    replica_begin(replica, "node1", volumes);
    replica = settle(replica);
    g_assert_cmpint(replica->state, ==, REPLICA_EMPTY);
    g_assert_cmpstr(replica_half(replica, volumes), ==, "local:100/a.raw");
    replica_begin(replica, "node1", volumes);
    replica_complete(replica, 2, "id", 2);
    replica_applied(replica);
    g_assert_true(replica_usable(replica, volumes, NULL));
    replica_record_free(replica);
}

/* A guest can start from what another job has copied, until the next one has all of its own. */
static void
test_inherit(void)
{
    g_autoptr(GPtrArray) volumes = volumes_of("local:100/a.raw", NULL);
    g_autoptr(GPtrArray) two = volumes_of("local:100/a.raw", "local:100/b.raw");
    Replica *old = replica_record_new("100-0", 100);
    Replica *heir = replica_record_new("100-1", 100);

    replica_begin(old, "node1", volumes);
    replica_complete(old, 7, "id", 1);
    replica_applied(old);
    replica_inherit(heir, old);
    g_assert_true(replica_usable(heir, volumes, NULL));
    replica_begin(heir, "node1", two);
    heir = settle(heir); /* a power cut during the first run */
    g_assert_true(replica_usable(heir, volumes, NULL));
    g_assert_cmpint(replica_newest(heir)->seq, ==, 7);
    g_assert_cmpstr(replica_newest(heir)->id, ==, "id");
    g_assert_nonnull(replica_half(heir, two));
    replica_record_free(heir);

    /* What it has written over itself is complete no more. */
    heir = replica_record_new("100-1", 100);
    replica_begin(heir, "node1", volumes);
    replica_dropped(heir);
    replica_inherit(heir, old);
    g_assert_false(replica_usable(heir, volumes, NULL));
    g_assert_true(replica_is_partial(heir, "local:100/a.raw"));
    replica_record_free(heir);

    heir = replica_record_new("100-1", 100);
    replica_promote(old);
    replica_inherit(heir, old);
    g_assert_false(replica_is_partial(heir, "local:100/a.raw"));
    replica_record_free(heir);
    replica_record_free(old);
}

/* Somebody has deleted an image of the copy: the others stay, and it comes anew. */
static void
test_lost_image(void)
{
    g_autoptr(GPtrArray) one = volumes_of("local:100/a.raw", NULL);
    g_autoptr(GPtrArray) two = volumes_of("local:100/a.raw", "local:100/b.raw");
    Replica *replica = replica_record_new("100-0", 100);

    replica_begin(replica, "node1", two);
    replica_complete(replica, 1, "id", 1);
    replica_lose(replica, replica->next.volumes->pdata[1]); /* while it is put into place */
    replica_applied(replica);
    g_assert_true(replica_usable(replica, one, NULL));
    g_assert_cmpstr(replica_half(replica, two), ==, "local:100/b.raw");
    replica_lose(replica, "local:100/a.raw");
    g_assert_false(replica_usable(replica, one, NULL));
    replica_begin(replica, "node1", two);
    replica = settle(replica);
    g_assert_cmpstr(replica_half(replica, one), ==, "local:100/a.raw");
    replica_record_free(replica);
}

/* A disk that the guest has no more: its copy is known until it is deleted. */
static void
test_removed_disk(void)
{
    g_autoptr(GPtrArray) one = volumes_of("local:100/a.raw", NULL);
    g_autoptr(GPtrArray) two = volumes_of("local:100/a.raw", "local:100/b.raw");
    Replica *replica = replica_record_new("100-0", 100);

    replica_begin(replica, "node1", two);
    replica_complete(replica, 1, "id", 1);
    replica_applied(replica);
    g_assert_cmpint(replica->partial->len, ==, 0);
    replica_begin(replica, "node1", one);
    replica_complete(replica, 2, "id", 2);
    replica = settle(replica);
    g_assert_cmpint(replica->partial->len, ==, 1);
    g_assert_true(replica_is_partial(replica, "local:100/b.raw"));
    replica_record_free(replica);
}

/* Its job is gone: for an hour of looks, whatever the clock says, and never while the guest's own
 * node is away, nobody deletes it. */
static void
test_nobodys(void)
{
    static const ReplicaWorld kept[] = {
        { .lost = true },
        { .wanted = true },
        { .own = true },
        { .moving = true },
        { .of_move = true, .now_s = 1001 },
    };
    const ReplicaWorld nobody = { .now_s = 1000 + 365 * 86400 };
    const ReplicaWorld moved = { .of_move = true, .now_s = 1005 };
    Replica *replica = replica_record_new("100-0", 100);

    replica->changed_s = 1000;
    for (int look = 0; look < REPLICA_LOOKS; look++) {
        g_assert_false(replica_is_nobodys(replica, &nobody));
        g_assert_true(replica_look(replica, false));
        replica = crash(replica);
    }
    g_assert_false(replica_look(replica, false));
    g_assert_true(replica_is_nobodys(replica, &nobody));
    g_assert_true(replica_is_nobodys(replica, &moved));
    for (size_t i = 0; i < G_N_ELEMENTS(kept); i++) {
        g_test_message("case %zu", i);
        g_assert_false(replica_is_nobodys(replica, &kept[i]));
    }
    replica->state = REPLICA_PROMOTED;
    g_assert_false(replica_is_nobodys(replica, &nobody));
    replica->state = REPLICA_IDLE;
    g_assert_true(replica_look(replica, true)); /* the job is back */
    g_assert_false(replica_is_nobodys(replica, &nobody));
    replica_record_free(replica);
}

static void
test_damaged(void)
{
    static const char *const cases[] = {
        "", "{", "[]", "{}", "{\"state\":\"ready\"}", "{\"state\":\"apply\",\"now\":{\"seq\":1}}"
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GError) error = NULL;
        g_test_message("'%s'", cases[i]);
        g_assert_null(replica_parse(cases[i], &error));
        g_assert_error(error, Q_ERROR, Q_ERROR_INVALID);
    }
}

static void
test_marks(void)
{
    static const struct {
        const char *mark, *found;
        ReplicaImage image;
    } cases[] = {
        { NULL, "7:100:50.000000001", REPLICA_IMAGE_AS_LEFT },
        { "7:100:50.000000001", NULL, REPLICA_IMAGE_GONE },
        { "7:100:50.000000001", "7:100:50.000000001", REPLICA_IMAGE_AS_LEFT },
        { "7:100:50.000000001", "8:100:50.000000001", REPLICA_IMAGE_AS_LEFT },
        { "7:100:50.000000002", "8:100:50.000000001", REPLICA_IMAGE_OLDER },
        { "7:100:50.000000002", "8:100:9.900000000", REPLICA_IMAGE_OLDER },
        { "7:100:50.000000002", "7:100:49.000000002", REPLICA_IMAGE_CHANGED }, /* clock set back */
        { "7:100:50.000000002", "8:100:51.000000001", REPLICA_IMAGE_CHANGED },
        { "7:100:50.000000002", "8:200:50.000000002", REPLICA_IMAGE_CHANGED },
        { "", "x", REPLICA_IMAGE_CHANGED },
        { "!7:100:50.000000002", "7:100:50.000000002",
          REPLICA_IMAGE_CHANGED }, /* seen to be edited */
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("%zu", i);
        g_assert_cmpint(replica_image_since(cases[i].mark, cases[i].found), ==, cases[i].image);
    }
    g_assert_cmpint(replica_mark_s("7:100:50.000000001"), ==, 50);
}

/* The undo survives a crash, and ends with the run in either way. */
static void
test_undo(void)
{
    g_autoptr(GPtrArray) volumes = volumes_of("a", "b"), known = volumes_of("a", NULL);
    Replica *replica = replica_record_new("100-0", 100);

    replica_begin(replica, "node1", known);
    replica_complete(replica, 1, "one", 1000);
    replica_applied(replica);
    for (int completes = 0; completes < 2; completes++) {
        replica_begin(replica, "node1", volumes);
        replica_begin_undo(replica, known);
        g_autofree char *text = replica_text(replica);
        g_assert_true(g_regex_match_simple("\"state\" ?: ?\"resync\"", text, 0, 0));
        replica = crash(replica);
        g_assert_true(replica_needs_undo(replica, "a"));
        g_assert_false(replica_needs_undo(replica, "b"));
        g_assert_cmpint(replica_duty(replica), ==, REPLICA_DROP_PARTS);
        if (completes) {
            replica_complete(replica, 2, "two", 2000);
        }
        replica = crash(settle(replica));
        g_assert_false(replica_needs_undo(replica, "a") || replica->in_session);
        g_assert_cmpint(replica->now.time_s, ==, completes ? 2000 : 1000);
    }
    replica_record_free(replica);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/replica/crashes", test_crashes);
    g_test_add_func("/replica/new-disk", test_new_disk);
    g_test_add_func("/replica/promotion", test_promotion);
    g_test_add_func("/replica/open", test_open);
    g_test_add_func("/replica/inherit", test_inherit);
    g_test_add_func("/replica/lost-image", test_lost_image);
    g_test_add_func("/replica/removed-disk", test_removed_disk);
    g_test_add_func("/replica/nobodys", test_nobodys);
    g_test_add_func("/replica/damaged", test_damaged);
    g_test_add_func("/replica/marks", test_marks);
    g_test_add_func("/replica/undo", test_undo);
    return g_test_run();
}
