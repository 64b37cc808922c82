#include "http/splice.h"
#include "sys/loop.h"

enum {
    PIECE_BYTES = 16 * 1024,
    CHECKS = 4,
    LINGER_S = 3,
    BACK_MAX_BYTES =
        256 * 1024, /* answers of the filter that a client asks for and does not take */
};

typedef struct Pair Pair;

/* One direction. It waits for room if there is something to be written, else for bytes. */
typedef struct {
    Pair *pair;
    HttpSpliceWay way;
    GPollableInputStream *from;
    GPollableOutputStream *to;
    GSource *waiting;
    GByteArray *rest; /* to be written; NULL: nothing */
    size_t taken;     /* of the rest */
    guint64 left;     /* that may still be passed on; what is beyond is thrown away */
} Lane;

struct Pair {
    HttpSplice options;
    GIOStream *a, *b;
    Lane to_a, to_b;
    guint timer, silent_checks;
    bool heard;   /* anything, since the last check */
    bool over;    /* b has ended; a is listened to for a moment */
    bool answers; /* until it has answered the good-bye */
};

static void lane_go(Lane *lane);

static void
pair_end(Pair *pair)
{
    HttpSplice *options = &pair->options;

    g_clear_handle_id(&pair->timer, g_source_remove);
    q_source_clear(&pair->to_a.waiting);
    q_source_clear(&pair->to_b.waiting);
    g_clear_pointer(&pair->to_a.rest, g_byte_array_unref);
    g_clear_pointer(&pair->to_b.rest, g_byte_array_unref);
    g_io_stream_close_async(pair->a, G_PRIORITY_DEFAULT, NULL, NULL, NULL);
    g_io_stream_close_async(pair->b, G_PRIORITY_DEFAULT, NULL, NULL, NULL);
    g_object_unref(pair->a);
    g_object_unref(pair->b);
    if (options->free_state != NULL) {
        options->free_state(options->state);
    }
    if (options->done != NULL) {
        options->done(options->data);
    }
    g_free(pair);
}

static gboolean
on_ready(GObject *stream, gpointer data)
{
    Lane *lane = data;

    q_source_clear(&lane->waiting);
    lane_go(lane);
    return G_SOURCE_REMOVE;
}

static void
lane_wait(Lane *lane, GSource *ready)
{
    q_source_clear(&lane->waiting);
    lane->waiting = ready;
    g_source_set_callback(ready, G_SOURCE_FUNC(on_ready), lane, NULL);
    g_source_attach(ready, NULL);
}

static gboolean
on_turn(gpointer data)
{
    return on_ready(NULL, data);
}

/* In the next turn of the loop. */
static void
lane_wake(Lane *lane)
{
    q_source_clear(&lane->waiting);
    lane->waiting = g_idle_source_new();
    g_source_set_priority(lane->waiting, G_PRIORITY_DEFAULT);
    g_source_set_callback(lane->waiting, on_turn, lane, NULL);
    g_source_attach(lane->waiting, NULL);
}

static void
lane_add(Lane *lane, GByteArray *bytes)
{
    if (lane->rest == NULL) {
        lane->rest = g_byte_array_new();
    }
    g_byte_array_append(lane->rest, bytes->data, bytes->len);
}

/* Who it is for takes nothing any more. */
static void
lane_mute(Lane *lane)
{
    lane->left = 0;
    lane->taken = 0;
    g_clear_pointer(&lane->rest, g_byte_array_unref);
}

typedef enum { ALL_OUT, NO_ROOM, BROKEN } Flushed;

static Flushed
lane_flush(Lane *lane)
{
    while (lane->rest != NULL && lane->taken < lane->rest->len) {
        g_autoptr(GError) error = NULL;
        size_t length = MIN(lane->rest->len - lane->taken, PIECE_BYTES);
        gssize sent = g_pollable_output_stream_write_nonblocking(
            lane->to, lane->rest->data + lane->taken, length, NULL, &error);
        if (sent < 0 && g_error_matches(error, G_IO_ERROR, G_IO_ERROR_WOULD_BLOCK)) {
            lane_wait(lane, g_pollable_output_stream_create_source(lane->to, NULL));
            return NO_ROOM;
        }
        if (sent < 0) {
            return BROKEN;
        }
        lane->taken += (size_t)sent;
    }
    g_clear_pointer(&lane->rest, g_byte_array_unref);
    lane->taken = 0;
    return ALL_OUT;
}

/* Returns: false: the filter says that it is over */
static bool
lane_pass(Lane *lane, const guint8 *bytes, size_t length)
{
    Pair *pair = lane->pair;
    Lane *other = lane == &pair->to_a ? &pair->to_b : &pair->to_a;
    g_autoptr(GByteArray) on = g_byte_array_new(), back = g_byte_array_new();
    bool go_on = true;

    if (pair->options.filter == NULL) {
        g_byte_array_append(on, bytes, (guint)length);
    } else {
        go_on = pair->options.filter(pair->options.state, lane->way, bytes, length, on, back);
    }
    g_byte_array_set_size(on, (guint)MIN(on->len, lane->left));
    lane->left -= on->len;
    if (on->len > 0) {
        lane_add(lane, on);
    }
    if (back->len > 0) {
        lane_add(other, back);
        lane_wake(other);
        go_on = go_on && other->rest->len - other->taken <= BACK_MAX_BYTES;
    }
    return go_on;
}

static gboolean
on_lingered(gpointer data)
{
    ((Pair *)data)->timer = 0;
    pair_end(data);
    return G_SOURCE_REMOVE;
}

/* Returns: true: a was told that b has ended, and will answer */
static bool
say_good_bye(Pair *pair)
{
    g_autoptr(GByteArray) word = g_byte_array_new(), back = g_byte_array_new();

    if (pair->options.filter == NULL
        || !pair->options.filter(pair->options.state, HTTP_SPLICE_END, NULL, 0, word, back)) {
        return false;
    }
    lane_add(&pair->to_a, word);
    return true;
}

/* It is over: what is still to be said is said. A client that is in the middle of an upload, or has
 * to answer a good-bye, is listened to for a moment: a reset would take with it what it has not
 * read yet. */
static void
pair_finish(Lane *ended)
{
    Pair *pair = ended->pair;
    bool by_b = ended == &pair->to_a;

    if (by_b && pair->over && pair->answers) {
        q_source_clear(&ended->waiting);
        return;
    }
    pair->answers = by_b && !pair->over && say_good_bye(pair);
    if (lane_flush(&pair->to_a) == BROKEN || pair->over || !by_b
        || (pair->options.from_a_max == 0 && pair->to_a.rest == NULL && !pair->answers)) {
        pair_end(pair);
        return;
    }
    pair->over = true;
    lane_mute(&pair->to_b);
    g_clear_handle_id(&pair->timer, g_source_remove);
    pair->timer = g_timeout_add_seconds(LINGER_S, on_lingered, pair);
}

/* One piece a turn, so that a busy pair leaves room for others. */
static void
lane_go(Lane *lane)
{
    static guint8 buffer[PIECE_BYTES];
    g_autoptr(GError) error = NULL;
    Flushed flushed = lane_flush(lane);

    if (flushed == ALL_OUT) {
        gssize got = g_pollable_input_stream_read_nonblocking(lane->from, buffer, sizeof buffer,
                                                              NULL, &error);
        bool waits = got < 0 && g_error_matches(error, G_IO_ERROR, G_IO_ERROR_WOULD_BLOCK);
        if (!waits && (got <= 0 || !lane_pass(lane, buffer, (size_t)got))) {
            pair_finish(lane);
            return;
        }
        lane->pair->heard = lane->pair->heard || got > 0;
        flushed = lane_flush(lane);
    }
    if (flushed == BROKEN && lane == &lane->pair->to_b && !lane->pair->over) {
        /* b takes no more: what it has said before it ended is still to come out of it. */
        lane_mute(lane);
        flushed = ALL_OUT;
    }
    if (flushed == BROKEN) {
        pair_end(lane->pair);
    } else if (flushed == ALL_OUT) {
        lane_wait(lane, g_pollable_input_stream_create_source(lane->from, NULL));
    }
}

static gboolean
on_check(gpointer data)
{
    Pair *pair = data;

    pair->silent_checks = pair->heard ? 0 : pair->silent_checks + 1;
    pair->heard = false;
    if (pair->silent_checks >= CHECKS) {
        pair->timer = 0;
        pair_end(pair);
        return G_SOURCE_REMOVE;
    }
    if (pair->silent_checks > 0 && pair->options.filter != NULL) {
        g_autoptr(GByteArray) word = g_byte_array_new(), back = g_byte_array_new();
        pair->options.filter(pair->options.state, HTTP_SPLICE_SILENCE, NULL, 0, word, back);
        lane_add(&pair->to_a, word);
        lane_wake(&pair->to_a);
    }
    return G_SOURCE_CONTINUE;
}

static void
lane_init(Lane *lane, Pair *pair, HttpSpliceWay way, GIOStream *from, GIOStream *to)
{
    lane->pair = pair;
    lane->way = way;
    lane->left = G_MAXUINT64;
    lane->from = G_POLLABLE_INPUT_STREAM(g_io_stream_get_input_stream(from));
    lane->to = G_POLLABLE_OUTPUT_STREAM(g_io_stream_get_output_stream(to));
}

void
http_splice(GIOStream *a, GIOStream *b, const HttpSplice *options)
{
    Pair *pair = g_new0(Pair, 1);

    pair->options = *options;
    pair->a = a;
    pair->b = b;
    lane_init(&pair->to_a, pair, HTTP_SPLICE_TO_A, b, a);
    lane_init(&pair->to_b, pair, HTTP_SPLICE_TO_B, a, b);
    pair->to_a.rest = options->to_a;
    pair->to_b.rest = options->to_b;
    pair->to_b.left = options->one_way           ? 0
                      : options->from_a_max != 0 ? options->from_a_max
                                                 : G_MAXUINT64;
    pair->timer = g_timeout_add_seconds(MAX(1, options->silence_s / CHECKS), on_check, pair);
    g_autoptr(GByteArray) said = options->from_a;
    if (said != NULL && said->len > 0 && !lane_pass(&pair->to_b, said->data, said->len)) {
        pair_finish(&pair->to_b);
        return;
    }
    lane_wake(&pair->to_a);
    lane_wake(&pair->to_b);
}
