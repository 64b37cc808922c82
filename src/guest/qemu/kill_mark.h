#pragma once
#include "guest/qemu/process.h"

/* Marks the processes that Quorate kills, so that the LRM can tell that from a crash. */

void guest_kill_mark(pid_t pid); /* before the signal */

/** guest_kill_is_marked: for a process that has exited. Also removes old marks. */
bool guest_kill_is_marked(const GuestProcess *process);
