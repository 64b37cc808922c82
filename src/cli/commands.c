#include "cli/commands.h"
#include <string.h>
#include "cli/pve_firewall.h"
#include "cli/pvecm.h"
#include "cli/ha_manager.h"
#include "cli/pvenode.h"
#include "cli/pvesh.h"
#include "cli/pvesm.h"
#include "cli/pvesr.h"
#include "cli/pveum.h"
#include "cli/pveversion.h"
#include "cli/qm.h"
#include "cli/vzdump.h"

/* Every command of the house; a new file of rows adds its program here. */
static const CliProgram *const programs[] = {
    &cli_pvecm,  &cli_ha_manager, &cli_pve_firewall, &cli_pvesh, &cli_pvesm,
    &cli_pvesr,  &cli_pveum,      &cli_pveversion,   &cli_qm,    &cli_qmrestore,
    &cli_vzdump, &cli_pvenode,    &cli_pvereport,
};

const CliProgram *
cli_program_at(size_t n)
{
    return n < G_N_ELEMENTS(programs) ? programs[n] : NULL;
}

const CliProgram *
cli_program_find(const char *name)
{
    for (size_t i = 0; i < G_N_ELEMENTS(programs); i++) {
        if (strcmp(programs[i]->name, name) == 0) {
            return programs[i];
        }
    }
    return NULL;
}
