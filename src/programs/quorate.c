#include "cli/cli.h"
#include "sys/fd.h"

int
main(int argc, char **argv)
{
    q_raise_file_limit(); /* a shutdown stops all VMs of the node in one process */
    return cli_main(argc, argv);
}
