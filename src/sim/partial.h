#pragma once

/* `quorate-sim partial [--seeds N] [--first SEED] [--trace]`: cluster/core on a model of Corosync
 */
int sim_partial_main(int argc, char **argv);
