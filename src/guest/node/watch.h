#pragma once
#include "base/json.h"
#include "guest/power/lifecycle.h"
#include "ha/core/model/probe_state.h"

/*
 * Watches every guest of this node from a daemon's main loop, without ever waiting: tells when one
 * appears and when its process has ended, and ends a QEMU whose guest has powered off (QEMU itself
 * stays then, -no-shutdown). Guests that were started by whoever, whenever, are found within a
 * second.
 */
typedef struct GuestWatch GuestWatch;

typedef enum {
    GUEST_WATCH_FOUND, /* a QEMU lives here (also told for those that are there at the beginning) */
    GUEST_WATCH_SHUTDOWN, /* the guest powered itself off, QEMU is told to quit */
    GUEST_WATCH_PANICKED, /* the guest's kernel said so (pvpanic) */
    GUEST_WATCH_IO_ERROR, /* paused by an error of its storage */
    GUEST_WATCH_CORRUPT,  /* an image has damaged metadata; again when a request fails for that */
    GUEST_WATCH_HALT,     /* it has come to stand still, or goes on: guest_watch_halted() */
    GUEST_WATCH_ENDED,    /* its process is gone: guest_reconcile() clears its record */
} GuestWatchEvent;

typedef void (*GuestWatchFunc)(uint32_t vmid, GuestWatchEvent event, gpointer data);

GuestWatch *guest_watch_new(GuestWatchFunc notify, gpointer data);
void guest_watch_free(GuestWatch *watch);

/** guest_watch_state: of the guest in @process, also if the next scan has yet to find that */
HaGuestState guest_watch_state(const GuestWatch *watch, uint32_t vmid, const GuestProcess *process);

/** guest_watch_halted: guests that stand still until something is done about it, not those that do
 * for a moment of a start or a move. Returns: (transfer full): {VMID: QEMU's word for its state} */
JsonObject *guest_watch_halted(const GuestWatch *watch);

JsonArray *guest_watch_suspended(const GuestWatch *watch); /* (transfer full): VMIDs, by HA */

/** guest_watch_io_errors: (transfer full): {VMID: the error that has paused it}, where known */
JsonObject *guest_watch_io_errors(const GuestWatch *watch);
