#pragma once

/* How long after its timeout a watchdog device may fire: g of safety.md S31. */

#define WATCHDOG_BASE_TIMEOUT_MS 4000 /* with which a device is opened and measured */
#define WATCHDOG_LAB_DRIVER "lab"

typedef struct {
    const char *driver; /* the identity that the driver reports; "" if unknown */
    int configured_ms;  /* `granularity_ms` of quorate.conf; -1: not set */
    /* From `ha-manager watchdog-test` with this driver: */
    int measured_timeout_ms; /* 0: never measured */
    int measured_late_ms;
    bool measured_same_system; /* under the present kernel and firmware */
} WatchdogTraits;

/**
 * watchdog_lateness_ms:
 * @source: (out) (optional): "driver", "configured" or "measured"
 *
 * A measurement replaces what is known of the driver. After a change of kernel or firmware it can
 * only raise that value. Lateness is taken to grow in proportion to the timeout.
 */
int watchdog_lateness_ms(const WatchdogTraits *traits, int timeout_ms, const char **source);

/** watchdog_longest_timeout_ms: the longest timeout up to @wish_ms, in whole seconds, at which the
 *  device's lateness costs no more failover time than at the base timeout. */
int watchdog_longest_timeout_ms(const WatchdogTraits *traits, int wish_ms);
