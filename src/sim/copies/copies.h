#pragma once

/* `quorate-sim copies [--seeds N] [--first SEED] [--trace]`: three copies of one VM's disks */
int sim_copies_main(int argc, char **argv);
