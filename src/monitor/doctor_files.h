#pragma once
#include "monitor/findings.h"

/** doctor_check_files: invalid lines and dangling references in /etc/pve, and running VMs whose
 *  file is missing. Its findings have "file", and may have "line" and "revision". */
void doctor_check_files(Doctor *doctor);

/** doctor_hide_file_contents: leaves only the place of each mistake in @result, of
 *  monitor_doctor(), for a user who may not read all files. */
void doctor_hide_file_contents(JsonObject *result);
