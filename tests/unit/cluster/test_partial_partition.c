#include "cluster/core/step_back.h"
#include <glib.h>
#include "cluster/core/inquiry.h"

enum { MEMBER = 1, HEARD = 2, KNOWN = 4, ONLY_US = 8, CONFIRMED = 16, FAR = KNOWN | CONFIRMED };
enum { HERE = MEMBER | HEARD | KNOWN, SILENT = MEMBER | KNOWN, CUT = SILENT | ONLY_US };

/* @nodes: by number; 0 is for ourselves. Returns: our number */
static uint32_t
read_nodes(const int *nodes, size_t count, PartialPeer *peers)
{
    uint32_t own = 0;

    for (uint32_t id = 1; id <= count; id++) {
        int is = nodes[id - 1];
        if (is == 0) {
            own = id;
        } else {
            *peers++ = (PartialPeer){ id,         is & MEMBER,  is & HEARD,
                                      is & KNOWN, is & ONLY_US, is & CONFIRMED };
        }
    }
    return own;
}

static PartialAnswer
judge(const int *nodes, size_t count)
{
    PartialPeer peers[8];

    return partial_partition_judge(read_nodes(nodes, count, peers), peers, count - 1, false);
}

static bool
yields(const int *nodes, size_t count)
{
    PartialPeer peers[8];

    return partial_partition_yields(read_nodes(nodes, count, peers), peers, count - 1);
}

#define NODES(...) (const int[]){ __VA_ARGS__ }, G_N_ELEMENTS(((const int[]){ __VA_ARGS__ }))
#define JUDGE(...) judge(NODES(__VA_ARGS__))
#define YIELDS(...) yields(NODES(__VA_ARGS__))

static void
test_left_out(void)
{
    g_assert_cmpint(JUDGE(FAR, 0, HEARD | KNOWN), ==, PARTIAL_YES);
    g_assert_cmpint(JUDGE(0, HEARD | KNOWN, FAR), ==, PARTIAL_YES);
    g_assert_cmpint(JUDGE(FAR, 0, HEARD | KNOWN, HERE, HEARD | KNOWN), ==, PARTIAL_YES);
}

static void
test_not_left_out(void)
{
    g_assert_cmpint(JUDGE(KNOWN, 0, KNOWN), ==, PARTIAL_NO);                 /* cut off from all */
    g_assert_cmpint(JUDGE(KNOWN, 0, HERE), ==, PARTIAL_NO);                  /* the other is dead */
    g_assert_cmpint(JUDGE(HEARD | KNOWN, 0, HEARD | KNOWN), ==, PARTIAL_NO); /* it comes back */
    g_assert_cmpint(JUDGE(HEARD | KNOWN, 0), ==, PARTIAL_NO);
    g_assert_cmpint(JUDGE(KNOWN, 0, HEARD | KNOWN), ==, PARTIAL_NO); /* one dead, one stalled */
}

/* Who joins is heard by some before others have read of it. */
static void
test_joining(void)
{
    g_assert_cmpint(JUDGE(MEMBER | CONFIRMED, 0, HEARD), ==, PARTIAL_STRANGE);
}

static void
test_halves(void)
{
    g_assert_cmpint(JUDGE(0, FAR, HERE, HEARD | KNOWN), ==, PARTIAL_NO);
    g_assert_cmpint(JUDGE(FAR, 0, HEARD | KNOWN, HERE), ==, PARTIAL_YES);
}

static void
test_one_of_two_yields(void)
{
    g_assert_true(YIELDS(0, CUT, HERE));
    g_assert_false(YIELDS(CUT, 0, HERE));
    g_assert_false(YIELDS(HERE, HERE, 0));
}

static void
test_who_misses_more_yields(void)
{
    g_assert_true(YIELDS(CUT, CUT, HERE, HERE, 0));
    g_assert_false(YIELDS(0, HERE, HERE, HERE, SILENT));
}

/* The cluster would lose two nodes for one. */
static void
test_nobody_yields_to_the_dead(void)
{
    g_assert_false(YIELDS(0, SILENT, HERE));
    g_assert_false(YIELDS(0, SILENT, SILENT, HERE, HERE));
    g_assert_false(YIELDS(0, KNOWN | ONLY_US, HERE)); /* it has left the ring already */
}

static void
keep_ping(uint32_t next, const Ping *ping, void *last)
{
    *(Ping *)last = *ping;
}

/* A report counts only if it is fresh, from a fresh view, and for this process. */
static void
test_survey(void)
{
    static const RingView asking = { 1, 1, 1000, false, 1, { { 2, 1, false, true } } };
    static const RingView asked = { 2,    1, 1000,
                                    true, 2, { { 1, 1, false, false }, { 3, 1, true, true } } };
    Ping survey = { 0 }, report = { 0 };
    Inquiry *one = inquiry_new(11, keep_ping, &survey);
    Inquiry *two = inquiry_new(22, keep_ping, &report);

    inquiry_see(one, &asking, 5000);
    inquiry_survey(one, 5000);
    inquiry_see(two, &asked, 1000);
    inquiry_receive(two, &survey, 2000);
    g_assert_cmpuint(report.from, ==, 0);
    inquiry_receive(two, &survey, 1100);
    report.nonce++;
    inquiry_receive(one, &report, 5010);
    g_assert_null(inquiry_report(one, 2, 5010));
    report.nonce--;
    inquiry_receive(one, &report, 5010);
    g_assert_true(inquiry_report(one, 2, 5010)->quorate);
    g_assert_cmpuint(inquiry_report(one, 2, 5010)->heard_count, ==, 1);
    g_assert_cmpuint(inquiry_report(one, 2, 5010)->heard[0], ==, 3);
    g_assert_null(inquiry_report(one, 2, 6000));
    inquiry_free(one);
    inquiry_free(two);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/partial-partition/left-out", test_left_out);
    g_test_add_func("/partial-partition/not-left-out", test_not_left_out);
    g_test_add_func("/partial-partition/joining", test_joining);
    g_test_add_func("/partial-partition/halves", test_halves);
    g_test_add_func("/partial-partition/one-of-two-yields", test_one_of_two_yields);
    g_test_add_func("/partial-partition/who-misses-more-yields", test_who_misses_more_yields);
    g_test_add_func("/partial-partition/nobody-yields-to-the-dead", test_nobody_yields_to_the_dead);
    g_test_add_func("/partial-partition/survey", test_survey);
    return g_test_run();
}
