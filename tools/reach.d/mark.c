/* The hooks of -finstrument-functions: they mark each function in the file $QUORATE_REACH.
 *
 * All processes of a test share that file through mmap(), so a mark survives SIGKILL and a process
 * has nothing to write when it exits. tools/reach.d/run-test creates the file, and
 * tools/reach_maps.py reads it. It consists of slots. Slot 0 is an array with the build id of the
 * program that owns each other slot. Those have one byte for every 16 bytes of their program,
 * which is less than the size of any function that calls both hooks. */
#include <errno.h>
#include <fcntl.h>
#include <link.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

constexpr size_t SLOTS = 64;
constexpr size_t SLOT_BYTES = 1 << 20;
constexpr size_t CODE_BYTES_PER_MARK = 16;

/* NOLINTBEGIN(bugprone-reserved-identifier): the linker and GCC define these names */
#pragma GCC visibility push(hidden)
extern const ElfW(Ehdr) __ehdr_start;
void __cyg_profile_func_enter(void *function, void *caller);
void __cyg_profile_func_exit(void *function, void *caller);
#pragma GCC visibility pop

static atomic_uchar *marks;

void
__cyg_profile_func_enter(void *function, void *caller)
{
    size_t index = ((uintptr_t)function - (uintptr_t)&__ehdr_start) / CODE_BYTES_PER_MARK;

    /* Reading first keeps the page clean, and in the cache of every CPU. */
    if (marks != NULL && index < SLOT_BYTES
        && atomic_load_explicit(&marks[index], memory_order_relaxed) == 0) {
        atomic_store_explicit(&marks[index], 1, memory_order_relaxed);
    }
}

void
__cyg_profile_func_exit(void *function, void *caller)
{
}

/* Returns the first 8 bytes of this program's build id, or 0. */
static uint64_t
read_build_id(void)
{
    const char *image = (const char *)&__ehdr_start;
    const ElfW(Phdr) *segments = (const void *)(image + __ehdr_start.e_phoff);
    uint64_t id = 0;

    for (size_t i = 0; i < __ehdr_start.e_phnum; i++) {
        size_t at = 0, padding = segments[i].p_align - 1;

        while (segments[i].p_type == PT_NOTE && at < segments[i].p_filesz) {
            const char *notes = image + segments[i].p_offset;
            const ElfW(Nhdr) *note = (const void *)(notes + at);

            at = (at + sizeof *note + note->n_namesz + padding) & ~padding;
            if (note->n_type == NT_GNU_BUILD_ID) {
                memcpy(&id, notes + at, sizeof id);
                return id;
            }
            at = (at + note->n_descsz + padding) & ~padding;
        }
    }
    return id;
}
/* NOLINTEND(bugprone-reserved-identifier) */

/* Returns the number of this program's slot, or 0 if there is none. */
static size_t
claim_slot(int fd, uint64_t id)
{
    _Atomic uint64_t *owners =
        mmap(NULL, SLOTS * sizeof *owners, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    size_t slot = 0;

    if (owners == MAP_FAILED) {
        return 0;
    }
    madvise(owners, SLOTS * sizeof *owners, MADV_RANDOM);
    for (size_t i = 1; i < SLOTS && slot == 0; i++) {
        uint64_t owner = owners[i];

        if ((owner == 0 && atomic_compare_exchange_strong(&owners[i], &owner, id)) || owner == id) {
            slot = i;
        }
    }
    munmap(owners, SLOTS * sizeof *owners);
    return slot;
}

/* A program that cannot open the map runs unrecorded. */
__attribute__((constructor(101))) static void
open_map(void)
{
    int saved_errno = errno;
    const char *path = getenv("QUORATE_REACH");
    int fd = path != NULL ? open(path, O_RDWR | O_CLOEXEC) : -1;

    if (fd >= 0) {
        size_t slot = claim_slot(fd, read_build_id());
        void *map = slot == 0 ? MAP_FAILED
                              : mmap(NULL, SLOT_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED, fd,
                                     (off_t)(slot * SLOT_BYTES));

        if (map != MAP_FAILED) {
            madvise(map, SLOT_BYTES, MADV_RANDOM); /* the file is sparse: read no holes ahead */
            marks = map;
        }
        close(fd);
    }
    errno = saved_errno;
}
