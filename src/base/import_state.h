#pragma once

/* The record that holds back imported VMs: see guest/config/import_hold.h. */

#define IMPORT_DIR "priv/import"
/* One line: IMPORT_COPYING, IMPORT_HELD, IMPORT_ADOPTED, or IMPORT_CONFIRMED and a unique ID. */
#define IMPORT_STATE_FILE IMPORT_DIR "/state"
#define IMPORT_COPYING "copying"
#define IMPORT_HELD "held"
#define IMPORT_ADOPTED "adopted" /* held; quorate-cfsd has opened the other cluster's database */
#define IMPORT_CONFIRMED "confirmed"
