#pragma once

/* The disarm mode of `pvecm shutdown`: as "freeze", but it waits for no recovery or migration. */
#define HA_DISARM_SHUTDOWN "shutdown"

/* A host that goes down without an evacuation cancels its migrations after this time. */
enum { HA_SHUTDOWN_MIGRATION_S = 30 };
