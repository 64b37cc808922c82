/*
 * The guest program of replication-sync-lib.sh. It writes numbered records to two disks in turn,
 * and reports each completed one on the debug console, which QEMU appends to a file outside.
 *
 *   found N whole|torn   at boot: the newest record, and whether all before it are there
 *   wrote N MS           record N has completed, after MS milliseconds
 */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <fcntl.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/io.h>
#include <time.h>
#include <unistd.h>

enum { SECTOR_WORDS = 64, SLOTS = 2048, DEBUG_PORT = 0xe9, PAUSE_US = 10000 };

static _Alignas(4096) uint64_t disks[2][SLOTS][SECTOR_WORDS];
static _Alignas(4096) uint64_t sector[SECTOR_WORDS];

static void
report(const char *line)
{
    outsb(DEBUG_PORT, line, strlen(line));
}

static long
now_ms(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

/* One record is written at a time, so the disks have really had only states without a gap. */
static uint64_t
report_found(void)
{
    uint64_t newest = 0;
    bool whole = true;
    char line[64];

    for (int i = 0; i < 2 * SLOTS; i++) {
        newest = disks[i % 2][i / 2][0] > newest ? disks[i % 2][i / 2][0] : newest;
    }
    for (uint64_t n = newest; n > 0 && newest - n < 2 * (uint64_t)SLOTS; n--) {
        whole = whole && disks[n % 2][n / 2 % SLOTS][0] == n;
    }
    snprintf(line, sizeof line, "\nfound %lu %s\n", newest, whole ? "whole" : "torn");
    report(line);
    return newest;
}

int
main(void)
{
    /* Without O_DSYNC: the promise covers writes that the guest has not flushed. */
    int fds[2] = { open("/dev/vda", O_RDWR | O_DIRECT), open("/dev/vdb", O_RDWR | O_DIRECT) };
    char line[64];

    if (ioperm(DEBUG_PORT, 1, 1) != 0 || read(fds[0], disks[0], sizeof disks[0]) != sizeof disks[0]
        || read(fds[1], disks[1], sizeof disks[1]) != sizeof disks[1]) {
        return 1;
    }
    for (uint64_t n = report_found() + 1;; n++) {
        long began_ms = now_ms();

        sector[0] = n;
        if (pwrite(fds[n % 2], sector, sizeof sector, (off_t)(n / 2 % SLOTS * sizeof sector))
            != sizeof sector) {
            report("error\n");
            return 1;
        }
        snprintf(line, sizeof line, "wrote %lu %ld .\n", n, now_ms() - began_ms);
        report(line);
        usleep(PAUSE_US);
    }
}
