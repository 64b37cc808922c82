#pragma once
#include "base/error.h"

/* A ring of buffers between one producing and one consuming thread. */
typedef struct BackupQueue BackupQueue;

enum { BACKUP_BUFFER_BYTES = 1024 * 1024 };

BackupQueue *backup_queue_new(void);
void backup_queue_free(BackupQueue *queue); /* NULL is fine */

/** backup_queue_buffer: waits for a free buffer of BACKUP_BUFFER_BYTES.
 *  Returns: (transfer none): NULL with the error of backup_queue_fail() */
uint8_t *backup_queue_buffer(BackupQueue *queue, GError **error);
void backup_queue_send(BackupQueue *queue, size_t length); /* that buffer; 0: the end */

/** backup_queue_receive: as a VmaInput. Buffers sent before a failure are received first.
 *  Errors: that of backup_queue_fail(); Q_ERROR_TIMEOUT if @wait_ms is not 0: call again */
bool backup_queue_receive(BackupQueue *queue, int wait_ms, const uint8_t **bytes, size_t *length,
                          GError **error);

/** backup_queue_fail: from either side; the first failure counts. @error: (nullable): cancelled */
void backup_queue_fail(BackupQueue *queue, const GError *error);

/** backup_thread_new: a thread that blocks all signals, SIGPIPE among them. */
GThread *backup_thread_new(const char *name, GThreadFunc run, gpointer data);
