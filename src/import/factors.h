#pragma once
#include "import/report.h"
#include "import/source.h"

#define IMPORT_TFA_FILE "priv/tfa.cfg"

/**
 * import_convert_factors:
 *
 * Rewrites second factors into the form that a login reads: security keys, and the line format of
 * Proxmox VE before 7.1. A factor that cannot be converted is kept, so that its user is refused
 * rather than admitted with a password alone.
 */
void import_convert_factors(ImportSource *source, ImportReport *report);
