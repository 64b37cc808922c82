#pragma once
#include "monitor/findings.h"

/** doctor_check_restic: storages whose password may exist only in this cluster (B9), and the damage
 *  and verifications that /etc/pve records. It sends no request to a storage. */
void doctor_check_restic(Doctor *doctor);
