#pragma once
#include <glib.h>

/* A note on the node's disk for each backup task that a command or request has started. If the task
 * is killed or the node loses power, quorate-schedd finds the note and sends the notification. */

/** backup_task_note: for this process. @job_id: (nullable). @vmids: (element-type uint32_t) */
void backup_task_note(const char *job_id, GHashTable *options, GArray *vmids);
void backup_task_note_remove(void);

void backup_task_notes_report(void); /* reports and removes those of dead processes */
