#include "replication/target/receive.h"
#include <signal.h>
#include <stdckdint.h>
#include <string.h>
#include <unistd.h>
#include "base/error_json.h"
#include "cfs/client/queries.h"
#include "cluster/host_address.h"
#include "guest/config/file.h"
#include "guest/config/history.h"
#include "guest/power/lifecycle.h"
#include "replication/core/mode.h"
#include "replication/replica/damaged_aside.h"
#include "replication/replica/diverged.h"
#include "replication/replica/diverged_restore.h"
#include "replication/state/files.h"
#include "replication/state/left_note.h"
#include "replication/replica/orphan.h"
#include "replication/replica/points.h"
#include "replication/replica/claim.h"
#include "replication/target/receive_priv.h"
#include "replication/target/receive_repair.h"
#include "replication/replica/stale.h"
#include "replication/wire/holes.h"
#include "replication/wire/transfer.h"
#include "replication/state/volumes.h"
#include "storage/volume/volume.h"
#include "storage/zfs/zfs_cache.h"
#include "sys/clock.h"
#include "sys/log.h"
#include "sys/space.h"

enum {
    LOCK_MS = 5000,
    SECTOR_BYTES = 512,
    HEARD_MS = 5000, /* until this node, too, has heard what the source has committed */
    LOOK_MS = 5,
    PROXYD_PORT = 8006,
    ALIVE_S = 1,
    GIVEN_UP_MS = 3000, /* from the end of a stream to that of its migration */
};

static bool
check_job(Receiver *receiver, GError **error)
{
    if (receiver->is_migration) {
        return true; /* a migration's own */
    }
    g_autoptr(GPtrArray) jobs = replication_read_jobs(receiver->cfs, error);
    ReplicationJob *job = jobs != NULL ? replication_jobs_find(jobs, receiver->job) : NULL;

    if (jobs == NULL) {
        return false;
    }
    return (job != NULL && job->vmid == receiver->vmid
            && strcmp(job->target, cfs_client_node(receiver->cfs)) == 0)
           || q_set_error(error, Q_ERROR_NOT_FOUND, "job '%s' does not replicate to this node",
                          receiver->job);
}

/* ------------------------------------------------------------------ the conversation */

static bool
add_volume(Receiver *receiver, JsonObject *row, GError **error)
{
    Volume *volume = g_new0(Volume, 1);

    g_ptr_array_add(receiver->volumes, volume);
    volume->volid = g_strdup(q_json_string(row, "volid", ""));
    /* QEMU reads whole sectors, also of a file that ends within one, as that of a TPM does. */
    volume->size =
        ((uint64_t)q_json_int(row, "size", 0) + SECTOR_BYTES - 1) / SECTOR_BYTES * SECTOR_BYTES;
    uint32_t owner = 0;
    volume->path =
        replica_image(receiver->set, volume->volid, &volume->changes, &volume->format, error);
    g_autofree char *again =
        volume->path != NULL ? storage_path(receiver->set, volume->volid, NULL, &owner, NULL, error)
                             : NULL;
    if (again == NULL || !receive_read_offer(receiver, volume, row, error)) {
        return false;
    }
    volume->known = replica_has(receiver->replica, volume->volid);
    volume->file_bytes = (uint64_t)q_json_int(row, "file", 0);
    if (volume->file_bytes > 0
        && (!receiver->is_migration || strcmp(volume->format, "qcow2") != 0)) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "volume '%s' cannot be received with its snapshots", volume->volid);
    }
    if (owner != receiver->vmid || volume->volid[0] == '/') {
        return q_set_error(error, Q_ERROR_DENIED, "volume '%s' does not belong to the VM",
                           volume->volid);
    }
    return receive_read_twins(receiver, volume, row, error);
}

static bool
read_begin(Receiver *receiver, GError **error)
{
    JsonArray *rows = receiver->begin.volumes;

    for (guint i = 0; i < json_array_get_length(rows); i++) {
        if (!add_volume(receiver, json_array_get_object_element(rows, i), error)) {
            return false;
        }
    }
    return true;
}

static JsonObject *
begin_answer(const Receiver *receiver, const char *generation, int64_t seq)
{
    JsonObject *answer = json_object_new();
    JsonArray *rows = json_array_new();

    json_object_set_int_member(answer, "seq", seq);
    q_json_set_optional(answer, "generation", generation);
    for (guint i = 0; i < receiver->volumes->len; i++) {
        const Volume *volume = receiver->volumes->pdata[i];
        json_array_add_string_element(rows, volume->file_bytes > 0 ? "file"
                                            : volume->known        ? "known"
                                            : volume->is_new       ? "new"
                                                                   : "partial");
    }
    json_object_set_array_member(answer, "volumes", rows);
    json_object_set_object_member(answer, "snapshots", receive_answer_offers(receiver));
    json_object_set_object_member(answer, "unfinished", receive_answer_unfinished(receiver));
    if (receive_mode_has_undo(receiver->mode)) {
        json_object_set_object_member(answer, "twins", receive_answer_twins(receiver));
    }
    if (receiver->mode == RECEIVE_SESSION) {
        json_object_set_string_member(answer, "boot", cfs_client_boot(receiver->cfs));
    }
    q_json_set_optional(answer, "diverged", receiver->aside);
    return answer;
}

/* The source may have seen an event that is not visible on this node yet. The mirror of a live
 * migration sends no serial number. */
static bool
read_context(Receiver *receiver, GError **error)
{
    int64_t end_ms = q_clock_mono_ms() + HEARD_MS;

    receiver->serial = receiver->begin.serial;
    if (receiver->serial == 0 && !receiver->is_migration
        && !guest_history_start(receiver->cfs, receiver->vmid, &receiver->serial, error)) {
        return false;
    }
    while (replica_context_read(receiver->cfs, receiver->vmid, NULL, &receiver->context, error)) {
        int64_t seen = disk_history_serial(receiver->context.history);

        if (seen >= receiver->serial) {
            receiver->serial = receiver->serial != 0 ? receiver->serial : seen;
            return true;
        }
        replica_context_clear(&receiver->context);
        if (q_clock_mono_ms() > end_ms) {
            return q_set_error(error, Q_ERROR_TIMEOUT,
                               "the disk history of VM %u on the target is behind the source's",
                               receiver->vmid);
        }
        g_usleep((gulong)LOOK_MS * 1000);
    }
    return false;
}

static bool
purge(Receiver *receiver, GError **error)
{
    bool done =
        receive_check_position(receiver, error)
        && replica_purge(receiver->cfs, receiver->set, receiver->vmid, &receiver->context, error);

    replica_record_free(receiver->replica);
    receiver->replica = replica_read(receiver->vmid, receiver->job);
    return done;
}

static bool
succeed(Receiver *receiver, GError **error)
{
    return replica_succeed(receiver->replica, receiver->set, error);
}

static bool
has_linked_clones(const Receiver *receiver)
{
    const GPtrArray *volids = receiver->replica->now.volumes; /* NULL without a generation */

    for (guint i = 0; volids != NULL && i < volids->len; i++) {
        g_autoptr(GError) cause = NULL;

        if (!storage_check_unused(receiver->set, volids->pdata[i], &cause)
            && cause->code == Q_ERROR_BUSY) {
            q_notice("job %s: its replica is kept: %s", receiver->job, cause->message);
            return true;
        }
    }
    return false;
}

static bool
end_job(Receiver *receiver, bool keeps, GError **error)
{
    g_autoptr(JsonObject) answer = json_object_new();
    bool kept = false;

    if (keeps) {
        points_forget(receiver->set, receiver->replica->now.volumes, receiver->job);
        replica_forget(receiver->vmid, receiver->job);
    } else if (has_linked_clones(receiver)) {
        kept =
            true; /* with its record: a new job takes it over, or else it goes after the clones */
    } else if (!receive_keep_absent(receiver, &kept, error)
               || !orphan_dispose(receiver->cfs, receiver->set, receiver->replica,
                                  receiver->begin.position, &kept, error)) {
        return false;
    }
    json_object_set_boolean_member(answer, "kept", kept);
    return replication_send_json(receiver->stream, REPLICATION_OK, answer, error);
}

/* The guest has come here for good. When all of its disks are here, as its own, the node that it
 * left may remove those there. Which they are its configuration says: they may have moved since. */
static bool
confirm(Receiver *receiver, GError **error)
{
    g_autoptr(GuestFile) file = guest_file_read(receiver->cfs, NULL, receiver->vmid, error);
    g_autoptr(GPtrArray) volids = NULL;
    g_autoptr(JsonObject) answer = json_object_new();

    volids = file != NULL
                 ? replication_volumes(receiver->set, file->config, receiver->vmid, true, error)
                 : NULL;
    /* The source did not have these either: unused disks that a recovery left on another node. */
    JsonArray *absent = receiver->begin.absent;
    for (guint i = 0; volids != NULL && absent != NULL && i < json_array_get_length(absent); i++) {
        const char *volid = q_json_string_at(absent, i);
        guint index = 0;

        if (volid != NULL && g_ptr_array_find_with_equal_func(volids, volid, g_str_equal, &index)) {
            g_ptr_array_remove_index(volids, index);
        }
    }
    for (guint i = 0; volids != NULL && i < volids->len; i++) {
        g_autoptr(StorageVolume) there =
            storage_volume_stat(receiver->set, volids->pdata[i], error);
        if (there == NULL) {
            return false;
        }
    }
    if (receiver->is_migration) {
        points_forget(receiver->set, volids, receiver->job);
    }
    if (volids == NULL || !replica_adopt(receiver->replica, volids, error)) {
        return false;
    }
    receive_note_arrival(receiver);
    return replication_send_json(receiver->stream, REPLICATION_OK, answer, error);
}

/* Diverged data never expires, so its finding has to show what it costs. */
static void
note_shortage(const Receiver *receiver, bool is_full)
{
    g_autoptr(GPtrArray) volids = g_ptr_array_new();

    for (guint i = 0; is_full && i < receiver->volumes->len; i++) {
        g_ptr_array_add(volids, ((Volume *)receiver->volumes->pdata[i])->volid);
    }
    if (!receiver->is_migration) {
        diverged_note_shortage(receiver->job, volids);
    }
}

/* @continues: (out): set if the volumes follow */
static bool
begin(Receiver *receiver, bool *continues, GError **error)
{
    if (!read_context(receiver, error) || !receive_work_long(receiver, purge, error)) {
        return false;
    }
    if (receiver->replica->state == REPLICA_PROMOTED) {
        replica_yield(receiver->replica);
    }
    replica_identify(receiver->replica, receiver->serial, receiver->context.created_s);
    receiver->mode = receiver->begin.mode;
    if (!receive_work_long(receiver, succeed, error) || !read_begin(receiver, error)
        || !receive_check_unlocked(receiver, receive_is_expected(receiver), error)) {
        return false;
    }
    receive_note_marks(receiver);
    if (receiver->begin.may_need_run && receive_needs_run(receiver)) {
        g_autoptr(JsonObject) answer = q_json_with_int("needs-run", 1);

        return replication_send_json(receiver->stream, REPLICATION_OK, answer, error);
    }
    if (!receive_work_long(receiver, receive_set_aside, error)) {
        return false;
    }
    g_autoptr(JsonObject) repair = receive_keep_for_repair(receiver);
    receive_choose_twins(receiver);
    g_autoptr(GPtrArray) volids = g_ptr_array_new();
    for (guint i = 0; i < receiver->volumes->len; i++) {
        g_ptr_array_add(volids, ((Volume *)receiver->volumes->pdata[i])->volid);
    }
    g_autofree char *generation = g_strdup(receiver->replica->now.id);
    int64_t seq = receiver->replica->now.seq;
    if (receive_mirrors_move(receiver)) {
        replica_open(receiver->replica);
    }
    replica_begin(receiver->replica, receiver->source, volids);
    replica_identify(receiver->replica, receiver->serial, receiver->context.created_s);
    if (!replica_write(receiver->replica, error)
        || !receive_work_long(receiver, receive_prepare_images, error)
        || !receive_work_long(receiver, receive_shed_before_session, error)
        || !receive_work_long(receiver, receive_keep_previous, error)) {
        return false;
    }
    note_shortage(receiver, false);
    receive_watch_images(receiver);
    receiver->writer =
        receiver->mode == RECEIVE_SESSION ? replica_writer_new(receiver->volumes) : NULL;
    g_autoptr(JsonObject) answer =
        begin_answer(receiver, receiver->is_other ? NULL : generation, seq);
    json_object_set_object_member(answer, "repair", g_steal_pointer(&repair));
    *continues = true;
    return replication_send_json(receiver->stream, REPLICATION_OK, answer, error);
}

static bool
read_request(Receiver *receiver, GError **error)
{
    g_auto(ReplicationMessage) message = { 0 };

    if (!replication_receive(receiver->stream, &message, error)) {
        return false;
    }
    g_autoptr(JsonObject) json =
        message.kind == REPLICATION_BEGIN ? replication_payload_json(&message, NULL) : NULL;
    if (json == NULL) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "unexpected first message of the replication stream");
    }
    return begin_request_parse(json, &receiver->begin, error);
}

static BeginAction
wait_for_decision(const Receiver *receiver)
{
    for (int64_t end_ms = q_clock_mono_ms() + HEARD_MS;; g_usleep((gulong)LOOK_MS * 1000)) {
        BeginFacts facts = { .is_migration = receiver->is_migration,
                             .is_expected = receiver->is_migration && receive_is_expected(receiver),
                             .owns_vm = receiver->arrived,
                             .has_replica = receiver->replica->state == REPLICA_IDLE };
        BeginAction action = begin_decide(&receiver->begin, &facts);

        if ((action != BEGIN_WAIT_FOR_MIGRATION && action != BEGIN_WAIT_FOR_MIGRATION_END)
            || q_clock_mono_ms() > end_ms) {
            return action;
        }
    }
}

/* The VM may arrive during the wait, so the source is checked again before any change. */
static bool
handle_request(Receiver *receiver, bool *continues, GError **error)
{
    BeginAction action = wait_for_decision(receiver);
    uint32_t vmid = receiver->vmid;

    receiver->request = receiver->begin.json;
    switch (action) {
    case BEGIN_DO_RECEIVE:
        return receive_check_source(receiver, false, error) && begin(receiver, continues, error);
    case BEGIN_DO_CONFIRM:
        return confirm(receiver, error);
    case BEGIN_DO_FORGET:
    case BEGIN_DO_DISPOSE:
        return receive_check_source(receiver, false, error)
               && end_job(receiver, action == BEGIN_DO_FORGET, error);
    case BEGIN_WAIT_FOR_MIGRATION:
        return q_set_error(error, Q_ERROR_CONFLICT,
                           "guest %u has no recorded migration to this node", vmid);
    case BEGIN_WAIT_FOR_MIGRATION_END:
        return q_set_error(error, Q_ERROR_CONFLICT,
                           "guest %u is migrating here again: keeping its disks", vmid);
    case BEGIN_REFUSE_VM_IS_HERE:
        return q_set_error(error, Q_ERROR_DENIED,
                           "cannot receive a replica of VM %u: the VM is on this node", vmid);
    case BEGIN_REFUSE_VM_IS_ELSEWHERE:
        return q_set_error(error, Q_ERROR_CONFLICT, "VM %u has not arrived on the target", vmid);
    }
    g_assert_not_reached();
}

/* A block that cannot be read gets a hash that matches nothing, so the source overwrites it. */
static void
hash_blocks(ReplicationImage *image, uint64_t offset, size_t count, uint8_t *hashes)
{
    if (replication_hash_blocks(image, offset, count, hashes, NULL)) {
        return;
    }
    for (size_t i = 0; i < count; i++) {
        uint8_t *hash = hashes + i * REPLICATION_HASH_BYTES;

        if (!replication_hash_blocks(image, offset + i * REPLICATION_BLOCK_BYTES, 1, hash, NULL)) {
            memset(hash, 0xff, REPLICATION_HASH_BYTES);
        }
    }
}

static bool
answer_hashes(Receiver *receiver, Volume *volume, const ReplicationMessage *message, GError **error)
{
    size_t count = (size_t)message->length;

    if (count > REPLICATION_PAYLOAD_MAX / REPLICATION_HASH_BYTES) {
        return q_set_error(error, Q_ERROR_INVALID, "too many hashes at once");
    }
    g_autofree uint8_t *hashes = g_malloc(count * REPLICATION_HASH_BYTES);
    ReplicationImage *image = receive_open_image(receiver, volume, error);
    if (image != NULL && count == 0) {
        return holes_respond(receiver->stream, image, message, error);
    }
    if (image != NULL) {
        hash_blocks(image, message->offset, count, hashes);
    }
    return image != NULL
           && replication_send(receiver->stream, REPLICATION_HASHES, message->volume,
                               message->offset, count * REPLICATION_HASH_BYTES, hashes, error);
}

/* Some storages write every zero. The source may be waiting for a response meanwhile. */
static bool
zero_range(Receiver *receiver, ReplicationImage *image, const ReplicationMessage *message,
           GError **error)
{
    enum { PIECE_BYTES = 16 << 20 };

    for (uint64_t done = 0; done < message->length; done += PIECE_BYTES) {
        if (!replication_image_zero(image, MIN(message->length - done, PIECE_BYTES),
                                    message->offset + done, error)) {
            return false;
        }
        if (q_clock_mono_ms() - receiver->waited_ms >= RECEIVE_WAIT_EACH_MS) {
            receiver->waited_ms = q_clock_mono_ms();
            replication_send(receiver->stream, REPLICATION_WAIT, 0, 0, 0, NULL, NULL);
        }
    }
    return true;
}

static bool
take_blocks(Receiver *receiver, const ReplicationMessage *message, GError **error)
{
    if (message->volume >= receiver->volumes->len) {
        return q_set_error(error, Q_ERROR_INVALID, "there is no such volume");
    }
    Volume *volume = receiver->volumes->pdata[message->volume];
    if (volume->offered != NULL) {
        return q_set_error(error, Q_ERROR_INVALID, "'%s' was announced as snapshots",
                           volume->volid);
    }
    if (message->kind == REPLICATION_HASH) {
        return answer_hashes(receiver, volume, message, error);
    }
    ReplicationImage *image = receive_open_image(receiver, volume, error);
    if (image == NULL) {
        return false;
    }
    if (message->kind == REPLICATION_DATA && volume->known && receiver->mode == RECEIVE_SESSION) {
        return replica_writer_write(receiver->writer, message, error);
    }
    volume->is_written = !volume->known;
    uint64_t end = 0;
    if (ckd_add(&end, message->offset, message->length)) {
        return q_set_error(error, Q_ERROR_INVALID, "a write is outside of the VM's volumes");
    }
    end = MIN(end, volume->size);
    if (message->kind == REPLICATION_DATA
        && q_space_is_due(&volume->unchecked_bytes, message->length)
        && !q_space_check(receive_is_staged(receiver, volume) ? volume->changes : volume->path,
                          message->length, volume->size - end, error)) {
        return false;
    }
    return message->kind == REPLICATION_ZERO
               ? zero_range(receiver, image, message, error)
               : replication_image_write(image, g_bytes_get_data(message->payload, NULL),
                                         message->length, message->offset, error);
}

static bool
receive(Receiver *receiver, GError **error)
{
    bool continues = false;

    if (!read_request(receiver, error) || !receive_work_long(receiver, receive_settle, error)
        || !handle_request(receiver, &continues, error)) {
        return false;
    }
    if (!continues) {
        return true;
    }
    for (;;) {
        g_auto(ReplicationMessage) message = { 0 };

        if (!receive_next(receiver, &message, error)) {
            return false;
        }
        switch (message.kind) {
        case REPLICATION_DATA:
        case REPLICATION_ZERO:
        case REPLICATION_HASH:
            if (!take_blocks(receiver, &message, error)) {
                return false;
            }
            break;
        case REPLICATION_SNAPSHOT:
            if (!receive_snapshot(receiver, &message, error)) {
                return false;
            }
            break;
        case REPLICATION_TWIN:
            if (!receive_twin(receiver, &message, error)) {
                return false;
            }
            break;
        case REPLICATION_FINISH:
            return receive_finish(receiver, &message, error);
        default:
            return q_set_error(error, Q_ERROR_INVALID, "unexpected message from the source");
        }
    }
}

/* ------------------------------------------------------------------ the process */

static bool
open_store(Receiver *receiver, GError **error)
{
    receiver->cfs = cfs_client_connect("quorate-replica", error);
    if (receiver->cfs != NULL && !receiver->is_migration && left_is_noted(receiver->vmid)) {
        /* The VM has just migrated away, and that task makes the disks here its replica. */
        q_file_unlock(left_lock(receiver->vmid, LOCK_MS, NULL));
    }
    if (receiver->cfs == NULL || !receive_check_source(receiver, true, error)
        || (!receiver->arrived && !check_job(receiver, error))) {
        return false;
    }
    if (!receiver->arrived) {
        replica_end_session_receiver(receiver->vmid);
    }
    receiver->set = storage_set_read(receiver->cfs, error);
    receiver->lock = receiver->set != NULL ? replica_lock(receiver->vmid, LOCK_MS, error) : NULL;
    if (receiver->lock == NULL || !replica_receiver(receiver->vmid, error)
        || !diverged_restore_revert(receiver->cfs, receiver->set, receiver->vmid, error)) {
        return false;
    }
    zfs_cache_enable(!receiver->is_migration);
    /* Again, now that nobody else can promote it. */
    receiver->replica = replica_read(receiver->vmid, receiver->job);
    return receive_check_source(receiver, true, error);
}

/* Undoing a run may unmount the file system of an image. */
static void
release_images(Receiver *receiver)
{
    for (guint i = 0; i < receiver->volumes->len; i++) {
        receive_volume_close(receiver->volumes->pdata[i]);
    }
    foreign_writes_collect(receiver->foreign_writes);
}

static bool
drop_run(Receiver *receiver, GError **error)
{
    release_images(receiver);
    return replica_settle(receiver->replica, receiver->set, error);
}

/* Fails if it finds damage. */
static bool
check_for_damage(Receiver *receiver, GError **error)
{
    release_images(receiver);
    g_autofree char *damage =
        damaged_set_aside(receiver->cfs, receiver->set, receiver->replica, NULL);

    return damage == NULL || q_set_error(error, Q_ERROR_IO, "%s", damage);
}

/* If a damaged image has caused @error, that becomes the error. A migration whose QEMU has started
 * here does not wait for the check. */
static void
replace_damaged(Receiver *receiver, GError **error)
{
    GError *damage = NULL;

    if (g_error_matches(*error, Q_ERROR, Q_ERROR_IO) && receiver->replica != NULL
        && !receiver->is_migration && !guest_running(receiver->vmid)
        && receive_check_source(receiver, false, NULL)
        && !receive_work_long(receiver, check_for_damage, &damage)) {
        q_warn("VM %u: %s", receiver->vmid, damage->message);
        g_error_free(*error);
        *error = damage;
        receiver->asks_repeat = true;
    }
}

static void
complain(Receiver *receiver, const GError *error)
{
    g_autoptr(JsonObject) object = q_error_to_json(error);

    /* The next attempt follows at once, and waits only briefly for the lock. */
    if (receiver->asks_repeat && receive_work_long(receiver, drop_run, NULL)) {
        json_object_set_boolean_member(object, "repeat", TRUE);
    }
    replication_send_json(receiver->stream, REPLICATION_FAILED, object, NULL);
}

/* The members still count a node that died a second ago, and then this copy may be all that is
 * left. One that takes a connection now was not lost with its stream. */
static bool
source_lives(const Receiver *receiver)
{
    g_autofree char *listed = cfs_node_address(receiver->cfs, receiver->source);
    g_autofree char *ip = listed != NULL ? host_address_of(listed, NULL) : NULL;
    g_autoptr(GSocketAddress) address =
        ip != NULL ? g_inet_socket_address_new_from_string(ip, PROXYD_PORT) : NULL;
    g_autoptr(GSocketClient) client = g_socket_client_new();

    g_socket_client_set_enable_proxy(client, FALSE);
    g_socket_client_set_timeout(client, ALIVE_S);
    g_autoptr(GSocketConnection) connection =
        address != NULL ? g_socket_client_connect(client, G_SOCKET_CONNECTABLE(address), NULL, NULL)
                        : NULL;
    return connection != NULL;
}

/* The source, too, asks for that, but its guest comes first. */
static void
remove_given_up(Receiver *receiver)
{
    int64_t end_ms = q_clock_mono_ms() + GIVEN_UP_MS;
    g_autoptr(GPtrArray) none = g_ptr_array_new();

    while ((receive_is_expected(receiver) || guest_running(receiver->vmid))
           && q_clock_mono_ms() < end_ms) {
        g_usleep(LOOK_MS * 1000);
    }
    if (source_lives(receiver)) { /* else it is seen to later, with more patience */
        orphan_remove(receiver->cfs, receiver->replica, none, true);
    }
}

/* Part of a first replica is kept, so that the next run can continue it, unless it takes the last
 * free space. @written: volume IDs */
static void
remove_unfinished(Receiver *receiver, GPtrArray *written)
{
    g_autoptr(GPtrArray) kept = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GError) error = NULL;

    for (guint i = 0; i < receiver->replica->partial->len; i++) {
        const char *volid = receiver->replica->partial->pdata[i];

        if (!g_ptr_array_find_with_equal_func(written, volid, g_str_equal, NULL)) {
            g_ptr_array_add(kept, g_strdup(volid));
        }
    }
    if (!replica_shed(receiver->replica, receiver->set, receiver->cfs, kept, &error)) {
        q_warn("VM %u: cannot remove the unfinished replica: %s", receiver->vmid, error->message);
    }
}

static GPtrArray *
written_volumes(const Receiver *receiver)
{
    GPtrArray *volids = g_ptr_array_new_with_free_func(g_free);

    for (guint i = 0; i < receiver->volumes->len; i++) {
        const Volume *volume = receiver->volumes->pdata[i];

        if (volume->is_written) {
            g_ptr_array_add(volids, g_strdup(volume->volid));
        }
    }
    return volids;
}

static void
message_free(gpointer message)
{
    replication_message_clear(message);
    g_free(message);
}

int
replication_receive_main(const char *job, const char *source, GIOStream *connection)
{
    g_autoptr(GError) error = NULL;
    Receiver receiver = { .job = job,
                          .source = source,
                          .stream = replication_stream_of(g_object_ref(connection)),
                          .volumes =
                              g_ptr_array_new_with_free_func((GDestroyNotify)receive_volume_free) };
    g_autofree char *id = replication_id_parse(job, &receiver.vmid, NULL);

    receiver.is_migration = id != NULL && replication_id_is_migration(id);
    q_log_init("quorate-replica");
    signal(SIGPIPE, SIG_IGN); /* who has hung up hears no complaint, but leaves work */
    bool done = id != NULL && open_store(&receiver, &error) && receive(&receiver, &error);
    if (!done && error != NULL) {
        if (receiver.mode == RECEIVE_SESSION) {
            complain(&receiver, error); /* the VM's writes wait for that */
            replace_damaged(&receiver, &error);
        } else {
            replace_damaged(&receiver, &error);
            complain(&receiver, error);
        }
        q_notice("replication of VM %u from node '%s' (job %s): %s", receiver.vmid, source, job,
                 error->message);
    }
    if (g_error_matches(error, Q_ERROR, Q_ERROR_FULL)) {
        note_shortage(&receiver, true);
    }
    g_autoptr(JsonObject) unsent = receive_end_scan(&receiver);
    zfs_cache_enable(false);
    g_autoptr(GPtrArray) written = written_volumes(&receiver);
    g_queue_clear_full(&receiver.batch, message_free);
    replica_writer_free(receiver.writer);
    release_images(&receiver);
    g_ptr_array_unref(receiver.volumes);
    if (!done && receiver.replica != NULL && replica_settle(receiver.replica, receiver.set, NULL)
        && g_error_matches(error, Q_ERROR, Q_ERROR_FULL) && !receiver.is_migration) {
        remove_unfinished(&receiver, written);
    }
    q_file_unlock(receiver.lock);
    foreign_writes_free(receiver.foreign_writes);
    if (!done) {
        replication_drain(receiver.stream);
    }
    if (!done && receiver.replica != NULL && receiver.is_migration) {
        remove_given_up(&receiver);
    }
    replication_stream_free(receiver.stream);
    replica_context_clear(&receiver.context);
    begin_request_clear(&receiver.begin);
    data_history_free(receiver.history);
    return done ? 0 : 1;
}
