#pragma once

/* `quorate-sim sync [--seeds N] [--first SEED] [--trace]`: synchronous replication under faults */
int sim_sync_main(int argc, char **argv);
