#pragma once
#include "monitor/findings.h"

/* A field of a lost storage's event: the cause is its medium, which this check reports. */
#define MONITOR_MEDIUM_FIELD "medium"

/** doctor_check_media: storages on another medium or without a mark, and wrong `shared` options */
void doctor_check_media(Doctor *doctor);
