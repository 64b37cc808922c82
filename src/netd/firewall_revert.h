#pragma once
#include "cfs/client/client.h"

/*
 * Changes of firewall files that are undone unless they are confirmed in time. The state is in
 * /etc/pve, so any quorate node can undo them. Beside the good version NAME of a file there are:
 *
 *   NAME.timer     JSON: "path", "seconds", "deadline_ms" (Unix time), and for an edit by hand
 *                  "node", the node that it locks out
 *   NAME.undo      the text to return to; absent if there was no file
 *   NAME.approved  the SHA-256 of the last text that needs no check for a lock-out
 *
 * The functions that take a @txn need FW_GOOD_DIR to exist at that point of it.
 */

/** netd_firewall_approve: marks @text (nullable: no file) of @path as checked or confirmed. Does
 *  nothing for the files of VMs and vnets. */
void netd_firewall_approve(CfsTxn *txn, const char *path, const char *text);
bool netd_firewall_is_approved(CfsClient *cfs, const char *path, const char *text);

/**
 * netd_firewall_revert_add:
 * @txn: changes or removes @path, and leaves its good version alone
 * @old_text: (nullable): of @path before @txn
 *
 * If an earlier change of @path is still unconfirmed, both are undone, after @seconds.
 */
bool netd_firewall_revert_add(CfsClient *cfs, CfsTxn *txn, const char *path, const char *old_text,
                              int seconds, GError **error);

/** netd_firewall_confirm: keeps all unconfirmed changes.
 *  Errors: Q_ERROR_NOT_FOUND if there is none */
bool netd_firewall_confirm(CfsClient *cfs, GError **error);

/* ---- for quorate-netd */

#define NETD_FIREWALL_TIMER ".timer"

typedef struct {
    char *path;
    char *node; /* NULL: a change through the API */
    int seconds;
    int64_t deadline_ms; /* Unix time */
    uint64_t version;    /* of NAME.timer */
} NetdRevert;

void netd_revert_free(NetdRevert *revert);

/** netd_reverts_read: Returns: (transfer full) (element-type NetdRevert) */
GPtrArray *netd_reverts_read(CfsClient *cfs, GError **error);

/** netd_revert_begin: for an edit by hand that locks @node out; fails if @path has a timer.
 *  @old_text: (nullable): what was in force before */
void netd_revert_begin(CfsTxn *txn, const char *path, const char *old_text, int seconds,
                       const char *node);

/** netd_revert_cancel: keeps the change. */
bool netd_revert_cancel(CfsClient *cfs, CfsTxn *txn, const NetdRevert *revert, GError **error);

/** netd_revert_undo: restores the file. A file edited by hand is left alone and held back. */
bool netd_revert_undo(CfsClient *cfs, CfsTxn *txn, const NetdRevert *revert, GError **error);
