#pragma once
#include <stdbool.h>
#include <stdint.h>

/*
 * What is thought of a storage, from probes that each had a time limit:
 *
 *     unknown -> ok <-> slow -> lost -> ok
 *
 * Lost: two failures in a row, or at once on a definite error (not mounted, pool faulted). From
 * lost, only two successes in a row count: a server that comes and goes shall not move guests
 * about. A probe that is only delayed by a busy host makes the storage slow, not lost.
 */
typedef enum { STORAGE_UNKNOWN, STORAGE_OK, STORAGE_SLOW, STORAGE_LOST } StorageState;

typedef enum {
    STORAGE_PROBE_OK,
    STORAGE_PROBE_SLOW,
    STORAGE_PROBE_FAILED,  /* no answer in time, or none that says anything definite */
    STORAGE_PROBE_BROKEN,  /* certainly not usable as it is */
    STORAGE_PROBE_DELAYED, /* no answer in time, which the load of the host can explain */
} StorageProbe;

/* A server that dies right after a good probe is lost within one interval and two limits: 8 s. The
 * rest of the 10 s is for timers that are late, and for the news to reach the manager. */
#define STORAGE_PROBE_EVERY_MS 3000
#define STORAGE_PROBE_SLOW_MS 2000
#define STORAGE_PROBE_LIMIT_MS 2500
/* Delays count as failures after this long without a result. The kernel gives up on a dead disk
 * sooner, and the probe then gets an error. */
#define STORAGE_PROBE_DELAY_MAX_MS 300000

typedef struct {
    StorageState state;
    int64_t since_s;         /* wall clock: for people */
    int failures, successes; /* in a row */
} StorageHealth;

/** storage_health_note: Returns: whether the state has changed */
bool storage_health_note(StorageHealth *health, StorageProbe probe, int64_t now_s);

const char *storage_state_name(StorageState state); /* "ok" */

/** storage_path_is_remote: whether @path is on anything but a known file system for local disks, by
 * @mountinfo, the text of /proc/self/mountinfo */
bool storage_path_is_remote(const char *mountinfo, const char *path);
