#include <stdio.h>
#include <string.h>
#include "sim/cfs/cfs.h"
#include "sim/copies/copies.h"
#include "sim/fast/fast.h"
#include "sim/ha.h"
#include "sim/partial.h"
#include "sim/replay.h"
#include "sim/sync.h"
#include "sim/usage.h"

enum { EXIT_USAGE = 255 };

typedef struct {
    const char *word;
    int (*main)(int argc, char **argv);
    const char *arguments;
    const char *doc;
} Word;

/* clang-format off */
static const Word words[] = {
    { "story", sim_ha_main, "FILE...", "run scenarios and compare the result with what they expect" },
    { "events", sim_ha_main, "FILE", "the events of a scenario, one JSON object per line" },
    { "outcome", sim_ha_main, "FILE", "the outcome of a scenario, as its file records it" },
    { "rules", sim_ha_main, "FILE...", "check rules as the files say" },
    { "fence", sim_ha_main, "FILE...", "what fence devices would be asked to do" },
    { "plan", sim_ha_main, "[--json] FILE", "one decision for a cluster that has lost nodes" },
    { "replay", replay_main, "FILE [NUMBER]", "replay the recorded decisions of a master" },
    { "fuzz", fast_main, "[--seeds N] [--first S] [--nodes N] [--guests N] [--hours H] [--faults LIST] "
      "[--profile fast|steady|classic] [--rules combined|domains] [--trace FILE] [--out FILE] [--story FILE]", "random histories of HA" },
    { "exhaustive", fast_exhaustive_main, "links|pairs [--slice N/M] [--out FILE]",
      "all histories of one form" },
    { "partial", sim_partial_main, "[--seeds N] [--first S] [--trace]", "random histories of partial partitions" },
    { "sync", sim_sync_main, "[--seeds N] [--first S] [--trace]", "random histories of synchronous replication" },
    { "copies", sim_copies_main, "[--seeds N] [--first S] [--trace]", "random histories of three copies of a VM's disks" },
    { "cfs", sim_cfs_main, "--seeds N [--first S] [--nodes N] [--hours H] [--faults LIST] [--trace FILE] "
      "[OPTION...]", "random histories of the cluster filesystem; cfs --help has all options" },
};
/* clang-format on */

static void
print_usage(FILE *to, const Word *word)
{
    fprintf(to, "quorate-sim %s %s\n        %s\n", word->word, word->arguments, word->doc);
}

static int
print_all(FILE *to, int status)
{
    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
        print_usage(to, &words[i]);
    }
    return status;
}

static int
run(const Word *word, int argc, char **argv)
{
    bool helps_itself = word->main == sim_cfs_main;

    if (argc == 2 && strcmp(argv[1], "--help") == 0 && !helps_itself) {
        print_usage(stdout, word);
        return 0;
    }
    int status = word->main(argc, argv);
    if (status != SIM_WRONG_USAGE) {
        return status;
    }
    fprintf(stderr, "usage: ");
    print_usage(stderr, word);
    return EXIT_USAGE;
}

int
main(int argc, char **argv)
{
    if (argc > 1 && strcmp(argv[1], "--help") == 0) {
        return print_all(stdout, 0);
    }
    for (size_t i = 0; argc > 1 && i < sizeof words / sizeof *words; i++) {
        if (strcmp(argv[1], words[i].word) == 0) {
            return run(&words[i], argc - 1, argv + 1);
        }
    }
    return print_all(stderr, EXIT_USAGE);
}
