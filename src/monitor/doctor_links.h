#pragma once
#include "monitor/findings.h"

/** doctor_check_storage_links: symbolic links that lead outside the storages of this node, and
 *  shares that are marked as trusted */
void doctor_check_storage_links(Doctor *doctor);
