#pragma once

/* The disarm mode of `pvecm shutdown`: as "freeze", but it waits for no recovery or migration. */
#define HA_DISARM_SHUTDOWN "shutdown"
