#include "fuzz.h"
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { INPUT_MAX = 16 * 1024, MUTATIONS_MAX = 8, RUNS_PER_LOOK = 16 };

/* For the signal handler alone: what was being tried. */
static const char *volatile trying;
static volatile size_t trying_length;
static char crash_file[256];

static void
on_crash(int number)
{
    int fd = open(crash_file, O_WRONLY | O_CREAT | O_TRUNC, 0644);

    if (fd >= 0) {
        if (write(fd, trying, trying_length) < 0) {
            _exit(3);
        }
        close(fd);
    }
    signal(number, SIG_DFL);
    raise(number);
}

static void
add_corpus(const char *name, GPtrArray *seeds)
{
    const char *source = g_getenv("QUORATE_SOURCE");
    g_autofree char *folder =
        g_build_filename(source != NULL ? source : ".", "tests", "fuzz", "corpus", name, NULL);
    g_autoptr(GDir) dir = g_dir_open(folder, 0, NULL);
    const char *file;

    while (dir != NULL && (file = g_dir_read_name(dir)) != NULL) {
        g_autofree char *path = g_build_filename(folder, file, NULL);
        char *data;
        gsize length;
        if (g_file_get_contents(path, &data, &length, NULL)) {
            g_ptr_array_add(seeds, g_bytes_new_take(data, length));
        }
    }
}

static GPtrArray *
seeds_of(const FuzzTarget *target)
{
    GPtrArray *seeds = g_ptr_array_new_with_free_func((GDestroyNotify)g_bytes_unref);

    for (const char *const *seed = target->seeds; seed != NULL && *seed != NULL; seed++) {
        g_ptr_array_add(seeds, g_bytes_new_static(*seed, strlen(*seed)));
    }
    if (target->grow != NULL) {
        target->grow(seeds);
    }
    add_corpus(target->name, seeds);
    g_assert_cmpuint(seeds->len, >, 0);
    return seeds;
}

static const char *
random_seed(const GPtrArray *seeds, GRand *dice, gsize *length)
{
    return g_bytes_get_data(seeds->pdata[g_rand_int_range(dice, 0, (gint32)seeds->len)], length);
}

/* One change of one place. */
static void
mutate(GString *input, const GPtrArray *seeds, GRand *dice)
{
    static const char odd[] = "\0\n\r\t :=&;%/,{}[]()\"'\\+-.0\xff\x80~!@#";
    gsize at = input->len > 0 ? (gsize)g_rand_int_range(dice, 0, (gint32)input->len) : 0;
    const char *other;
    gsize length, from;

    switch (g_rand_int_range(dice, 0, 6)) {
    case 0: /* a byte becomes another */
        if (input->len > 0) {
            input->str[at] = (char)g_rand_int_range(dice, 0, 256);
        }
        break;
    case 1: /* something special is put in */
        g_string_insert_len(input, (gssize)at, odd + g_rand_int_range(dice, 0, sizeof odd - 1), 1);
        break;
    case 2: /* a piece goes */
        length = (gsize)g_rand_int_range(dice, 1, 16);
        length = MIN(input->len - at, length);
        g_string_erase(input, (gssize)at, (gssize)length);
        break;
    case 3: /* a piece comes twice */
        length = (gsize)g_rand_int_range(dice, 1, 64);
        length = MIN(input->len - at, length);
        if (length > 0) {
            g_autofree char *piece = g_memdup2(input->str + at, length);
            g_string_insert_len(input, (gssize)at, piece, (gssize)length);
        }
        break;
    case 4: /* the end of another seed */
        other = random_seed(seeds, dice, &length);
        from = length > 0 ? (gsize)g_rand_int_range(dice, 0, (gint32)length) : 0;
        g_string_truncate(input, at);
        g_string_append_len(input, other + from, (gssize)(length - from));
        break;
    default: /* much of the same */
        for (int n = g_rand_int_range(dice, 1, 200); n > 0 && input->len < INPUT_MAX; n--) {
            g_string_insert_c(input, (gssize)at, at < input->len ? input->str[at] : 'A');
        }
        break;
    }
}

static void
try_one(const FuzzTarget *target, const char *text, size_t length)
{
    trying = text;
    trying_length = length;
    target->run(text, length);
}

/* Of the processor: ten minutes mean as much on a busy machine as on a quiet one. */
static double
seconds_used(void)
{
    return (double)clock() / CLOCKS_PER_SEC;
}

static guint64
fuzz(const FuzzTarget *target, GRand *dice, double seconds)
{
    double end = seconds_used() + seconds;
    g_autoptr(GPtrArray) seeds = seeds_of(target);
    guint64 runs = 0;
    gsize length;

    snprintf(crash_file, sizeof crash_file, "fuzz-crash-%s", target->name);
    for (guint i = 0; i < seeds->len; i++) {
        const char *seed = g_bytes_get_data(seeds->pdata[i], &length);
        g_autoptr(GString) copy = g_string_new_len(seed, (gssize)length);
        try_one(target, copy->str, copy->len);
    }
    while (runs % RUNS_PER_LOOK != 0 || seconds_used() < end) {
        const char *seed = random_seed(seeds, dice, &length);
        g_autoptr(GString) input = g_string_new_len(seed, (gssize)length);
        for (int n = g_rand_int_range(dice, 1, MUTATIONS_MAX); n > 0; n--) {
            mutate(input, seeds, dice);
        }
        if (input->len > INPUT_MAX) {
            g_string_truncate(input, INPUT_MAX);
        }
        try_one(target, input->str, input->len);
        runs++;
    }
    return runs;
}

int
fuzz_main(int argc, char **argv, const FuzzTarget *targets)
{
    double seconds = argc > 1 ? g_ascii_strtod(argv[1], NULL) : 1;
    guint32 seed = argc > 2 ? (guint32)g_ascii_strtoull(argv[2], NULL, 10) : g_random_int();
    guint count = 0, number = 0;

    signal(SIGSEGV, on_crash);
    signal(SIGABRT, on_crash);
    signal(SIGBUS, on_crash);
    signal(SIGTRAP, on_crash); /* a fatal GLib message */
    for (const FuzzTarget *target = targets; target->name != NULL; target++) {
        count += argc < 4 || strcmp(argv[3], target->name) == 0;
    }
    printf("1..%u\n# repeat with: %s %g %u\n", count, argv[0], seconds, seed);
    for (const FuzzTarget *target = targets; target->name != NULL; target++) {
        if (argc > 3 && strcmp(argv[3], target->name) != 0) {
            continue;
        }
        g_autoptr(GRand) dice = g_rand_new_with_seed(seed);
        fflush(stdout);
        guint64 runs = fuzz(target, dice, seconds);
        printf("ok %u %s # %" G_GUINT64_FORMAT " inputs\n", ++number, target->name, runs);
    }
    return 0;
}
