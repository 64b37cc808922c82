#pragma once
#include "lab/lab.h"

/* Faults of a host that stays up: a wrong clock, a slow disk, a bad switch port, a bridge without
 * uplink. */

/** lab_clock_prepare: before the hosts boot; gives each a clock that lab_run_clock() can set. */
bool lab_clock_prepare(const Lab *lab, GError **error);
/** lab_clock_install: run by a booting host, while its copy of /etc at @etc is writable. */
bool lab_clock_install(const char *etc, GError **error);
bool lab_clock_is_prepared(const Lab *lab, int node);

/** lab_slow_disk_prepare: before the host boots; gives it the library that delays fsyncs. */
bool lab_slow_disk_prepare(const Lab *lab, int node, GError **error);
/** lab_slow_disk_preload: in a host; the program that this process executes gets that library. */
void lab_slow_disk_preload(void);

/* Commands. Returns: the exit status, or -1 with an error */
int lab_run_clock(Lab *lab, char **args, GError **error);  /* NODE SECONDS */
int lab_run_disk(Lab *lab, char **args, GError **error);   /* FAULT NODE [MS] */
int lab_run_delay(Lab *lab, char **args, GError **error);  /* NODE MS */
int lab_run_mtu(Lab *lab, char **args, GError **error);    /* NODE BYTES [LINK] */
int lab_run_loss(Lab *lab, char **args, GError **error);   /* [--in|--out] NODE PERCENT [LINK] */
int lab_run_uplink(Lab *lab, char **args, GError **error); /* down|up NODE */
