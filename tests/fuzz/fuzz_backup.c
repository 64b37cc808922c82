#include "backup/core/job_state.h"
#include "backup/core/vma_priv.h"
#include "backup/core/vma_reader.h"
#include "backup/core/vma_writer.h"
#include "../unit/backup/core/memory_source.h"
#include "fuzz.h"

/* Backup archives, which users upload, and the state of backup jobs. */

enum { HEADER_MD5_AT = 32, HEADER_SIZE_AT = 56 };

typedef struct {
    MemorySource source;
    uint64_t delivered;
    unsigned sum;
} Reading;

static bool
count(gpointer data, const VmaDevice *device, uint64_t offset, const uint8_t *bytes, size_t length,
      GError **error)
{
    Reading *reading = data;

    g_assert(length > 0 && offset + length <= device->size_bytes);
    reading->sum += bytes != NULL ? bytes[0] + bytes[length - 1] : 0; /* for the sanitizer */
    reading->delivered += length;
    return true;
}

static bool
read_archive(const uint8_t *bytes, size_t length, size_t step)
{
    Reading reading = { .source = { bytes, length, step } };
    g_autoptr(VmaReader) reader = vma_reader_new(memory_source_read, &reading.source, NULL);
    bool ok = reader != NULL && vma_reader_run(reader, count, &reading, NULL);

    g_assert(!ok || reading.delivered == vma_header_total_bytes(vma_reader_header(reader)));
    return ok;
}

/* Otherwise nearly every mutation would be stopped by a checksum. */
static void
correct_checksums(uint8_t *bytes, size_t length)
{
    size_t at = length >= VMA_HEADER_FIXED_BYTES ? vma_get(bytes + HEADER_SIZE_AT, 4) : 0;

    if (at < VMA_HEADER_FIXED_BYTES || at > length) {
        return;
    }
    vma_md5(bytes, at, HEADER_MD5_AT, bytes + HEADER_MD5_AT);
    while (at + VMA_EXTENT_BYTES <= length) {
        vma_md5(bytes + at, VMA_EXTENT_BYTES, VMA_EXTENT_MD5_AT, bytes + at + VMA_EXTENT_MD5_AT);
        at += VMA_EXTENT_BYTES + vma_get(bytes + at + VMA_EXTENT_BLOCKS_AT, 2) * VMA_BLOCK_BYTES;
    }
}

static void
run_archive(const char *text, size_t length)
{
    /* Inputs are too short for a header and a data block, so that block is added here. */
    g_autofree uint8_t *bytes = g_malloc0(length + VMA_BLOCK_BYTES);

    memcpy(bytes, text, length);
    correct_checksums(bytes, length);
    bool whole = read_archive(bytes, length, G_MAXSIZE);
    g_assert(read_archive(bytes, length, 509) == whole);
    read_archive(bytes, length + VMA_BLOCK_BYTES, 1021);
}

static bool
append(gpointer archive, const void *bytes, size_t length, GError **error)
{
    g_byte_array_append(archive, bytes, (guint)length);
    return true;
}

static GBytes *
archive_of(unsigned devices, uint64_t size_bytes, bool with_block)
{
    static const uint8_t uuid[VMA_UUID_BYTES] = { 7 };
    g_autoptr(VmaHeader) header = vma_header_new(uuid, 1);
    GByteArray *archive = g_byte_array_new();

    vma_header_add_file(header, "qemu-server.conf", "cores: 2\n", 9, NULL);
    for (unsigned id = 1; id <= devices; id++) {
        g_autofree char *name = g_strdup_printf("drive-scsi%u", id);

        vma_header_add_device(header, id, name, size_bytes, NULL);
    }
    g_autoptr(VmaWriter) writer = vma_writer_new(header, append, archive, NULL);
    for (guint i = 0; i < devices; i++) {
        const VmaDevice *device = header->devices->pdata[i];
        size_t room;
        uint8_t *cluster = vma_writer_buffer(writer, &room);

        memset(cluster, 0, VMA_CLUSTER_BYTES);
        cluster[0] = with_block && i == 0;
        vma_writer_add_data(writer, device, 0, 1, NULL);
        vma_writer_add_holes(writer, device, 1, vma_device_clusters(device) - 1, NULL);
    }
    vma_writer_finish(writer, NULL);
    g_byte_array_set_size(archive, archive->len - (with_block ? VMA_BLOCK_BYTES : 0));
    return g_byte_array_free_to_bytes(archive);
}

static void
grow_archive(GPtrArray *seeds)
{
    g_ptr_array_add(seeds, archive_of(0, 0, false));
    g_ptr_array_add(seeds, archive_of(1, 512, true));
    g_ptr_array_add(seeds, archive_of(3, 540672, true));
    g_ptr_array_add(seeds, archive_of(30, (uint64_t)5 * VMA_CLUSTER_BYTES, false));
}

static void
run_job_state(const char *text, size_t length)
{
    g_autoptr(BackupJobState) state = backup_job_state_parse(text);

    backup_job_state_claim(state, 101, "node1", NULL);
    backup_job_state_interrupt(state, 101, text);
    g_free(backup_job_state_text(state));
}

static const char *const job_state_seeds[] = {
    "{\"schedule\":\"daily\",\"since\":5,\"run\":5,\"failed\":1,\"first-error\":\"VM 1: x\","
    "\"pending\":[100,{\"vmid\":101,\"tries\":2,\"node\":\"node1\"}]}",
    NULL,
};

static const FuzzTarget targets[] = {
    { "vma", run_archive, NULL, grow_archive },
    { "job-state", run_job_state, job_state_seeds },
    { 0 },
};

int
main(int argc, char **argv)
{
    return fuzz_main(argc, argv, targets);
}
