#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#include "../unit/cfs/core/bench.h"
#include "base/wire.h"
#include "cfs/core/config.h"
#include "cfs/core/update_priv.h"
#include "cfs/core/wire.h"
#include "fuzz.h"
#include "rpc/frame.h"

/* What other nodes, local programs and our own database give to the cluster filesystem. */

/* ------------------------------------------------------------------ messages between replicas */

enum { SEAL_BYTES = 8, INPUTS_OF_ONE = 500 };

static Bench *bench;
static int inputs_left;

static void
make_bench(void)
{
    static const uint32_t both[] = { 1, 2 };

    g_clear_pointer(&bench, bench_free);
    bench = bench_new(true);
    bench_write(bench, "f", "content");
    bench_lease(bench, &(LeaseOp){ .kind = LEASE_TAKE,
                                   .name = "ha_manager_lock",
                                   .process = "p",
                                   .hold_ms = 4000,
                                   .lapse_ms = 8000 });
    bench_step(bench, (ReplicaInput){ .kind = REPLICA_VIEW, .view = { both, 2 } });
    inputs_left = INPUTS_OF_ONE;
}

/* Sealed anew and of this version, or else it is dropped before any of it is read; so what was
 * found once is tried for ever. */
static void
run_message(const char *text, size_t length)
{
    g_autoptr(GByteArray) bytes = g_byte_array_new();

    if (bench == NULL || inputs_left-- == 0) {
        make_bench();
    }
    g_byte_array_append(bytes, (const guint8 *)text, (guint)length);
    if (length > 1) {
        bytes->data[1] = WIRE_VERSION;
    }
    q_wire_seal(bytes);
    for (uint32_t sender = 1; sender <= 3; sender++) {
        bench_step(bench, (ReplicaInput){ .kind = REPLICA_MESSAGE,
                                          .message = { sender, bytes->data, bytes->len } });
        bench_step(bench, (ReplicaInput){ .kind = REPLICA_BULK,
                                          .message = { sender, bytes->data, bytes->len } });
    }
    bench->now_ms += 50;
    bench_step(bench, (ReplicaInput){ .kind = REPLICA_TICK });
    g_ptr_array_set_size(bench->sent, 0);
}

static void
grow_messages(GPtrArray *seeds)
{
    make_bench();
    for (guint i = 0; i < bench->sent->len; i++) {
        gsize length;
        const void *data = g_bytes_get_data(bench->sent->pdata[i], &length);
        g_ptr_array_add(seeds, g_bytes_new(data, length - SEAL_BYTES));
    }
}

static void
run_wire(const char *text, size_t length)
{
    QReader reader;
    g_autoptr(GBytes) bytes = g_bytes_new(text, length);

    q_reader_init(&reader, text, length);
    Update *update = update_decode(&reader);
    if (update != NULL) {
        g_autoptr(GBytes) first = update_encode(update);
        QReader back;
        q_reader_init_bytes(&back, first);
        Update *again = update_decode(&back);
        g_assert_nonnull(again);
        g_autoptr(GBytes) second = update_encode(again);
        g_assert_true(g_bytes_equal(first, second));
        update_free(again);
        update_free(update);
    }
    UpdateEnvelope envelope;
    if (envelope_decode(bytes, &envelope)) {
        update_free(envelope.update);
    }
    Config *config = config_decode(bytes);
    if (config != NULL) {
        config_unref(config);
    }
}

static void
grow_wire(GPtrArray *seeds)
{
    g_autoptr(Update) update = update_new();
    g_autoptr(GBytes) content = g_bytes_new("content", 7);
    g_autoptr(Config) config = config_sole(1, "node1", 5, 6, 7);
    GByteArray *whole = g_byte_array_new();
    UpdateEnvelope envelope = { .time_s = 1800000000, .node = "node1", .boot = "boot" };

    update_if_version(update, "a/b", 3);
    update_create(update, "nodes/node1/qemu-server/100.conf", content, true);
    update_rename(update, "a", "b");
    update_remove(update, "c");
    GBytes *encoded = update_encode(update);
    g_ptr_array_add(seeds, encoded);
    envelope_encode(whole, &envelope, encoded);
    g_ptr_array_add(seeds, g_byte_array_free_to_bytes(whole));
    g_ptr_array_add(seeds, config_encode(config));
}

/* ------------------------------------------------------------------ the control socket */

static void
run_frame(const char *text, size_t length)
{
    int ends[2];
    CfsFrame *frame = NULL;
    g_autoptr(GError) error = NULL;

    if (length == 0 || socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK, 0, ends) != 0) {
        return;
    }
    if (send(ends[0], text, length, MSG_NOSIGNAL) == (ssize_t)length) {
        CfsFrameResult result = cfs_frame_receive(ends[1], &frame, &error);
        g_assert((result == CFS_FRAME_DONE) == (frame != NULL));
        g_assert((result == CFS_FRAME_BAD) == (error != NULL));
    }
    if (frame != NULL) {
        g_autoptr(GBytes) content = cfs_frame_take_bytes(frame, cfs_frame_object(frame), NULL);
        cfs_frame_inline(frame, NULL);
        cfs_frame_free(frame);
    }
    close(ends[0]);
    close(ends[1]);
}

static const char *const frame_seeds[] = {
    "{\"op\":\"hello\",\"program\":\"quorate-lrmd\",\"version\":1}",
    "{\"id\":5,\"op\":\"update\",\"if\":[{\"path\":\"a\",\"version\":3}],\"do\":[{\"write\":\"a\","
    "\"text\":\"x\"},{\"rename\":[\"a\",\"b\"]}]}",
    "{\"id\":6,\"ok\":{\"version\":4,\"base64\":\"AAEC\"}}",
    "{\"id\":7,\"ok\":{\"version\":4,\"fd\":true}}", NULL
};

static const FuzzTarget targets[] = {
    { "message", run_message, NULL, grow_messages },
    { "wire", run_wire, NULL, grow_wire },
    { "frame", run_frame, frame_seeds, NULL },
    { 0 },
};

int
main(int argc, char **argv)
{
    int status = fuzz_main(argc, argv, targets);

    g_clear_pointer(&bench, bench_free);
    return status;
}
