#pragma once
#include "task/upid.h"

/*
 * A worker writes its log in memory (task_live_folder()). A process of its own, the archiver,
 * copies that log to the disk and keeps the lists there, so a task neither fails nor blocks when
 * the disk is full, read-only or hung. A log that could not be copied stays in memory, and the
 * archiver of a later task stores it.
 */

/** task_archive_start: forks the archiver of this process's task, and waits briefly until the task
 *  is on the disk. @title: (nullable): as the padding of task_main().
 *  Returns: a descriptor for task_archive_finish(), or -1 */
int task_archive_start(const Upid *upid, char *title);

/** task_archive_finish: after the final line of the log; waits briefly until it is on the disk. */
void task_archive_finish(int archiver);

/** task_archive_wait: waits briefly until the archiver of a worker that died has finished. */
void task_archive_wait(const char *upid);
