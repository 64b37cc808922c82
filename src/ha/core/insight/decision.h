#pragma once
#include "ha/core/crm/crm.h"

/*
 * The record of decisions. A recorder stands between the manager and its environment; whenever the
 * manager commits something, it tells one line of JSON: what the manager knew (snapshot, its own
 * memory, every answer that it got), what it decided, and the events of that. From the line the
 * same core decides the same again.
 *
 * A line has: format, n (counts up), at_s (wall clock), node, base (true: `rows` is all; else what
 * differs from the line before: `rows` set, `gone` removed), answers, commit, events. A line is
 * written when its commit has ended. If that failed, it also has outcome, and independent: the
 * number of leading events that happened regardless.
 */
typedef struct HaRecorder HaRecorder;

/* A line that begins so holds no secret; those of earlier builds had ha/fence.cfg as it is. */
#define HA_DECISION_BEGIN "{\"format\":2"

/* Values of a line's outcome. */
#define HA_DECISION_REFUSED "refused"
#define HA_DECISION_UNKNOWN "unknown"

typedef void (*HaDecided)(const char *line, size_t length, gpointer data);

/** ha_recorder_new: @inner must outlive it. */
HaRecorder *ha_recorder_new(HaEnv *inner, HaDecided decided, gpointer data);
void ha_recorder_free(HaRecorder *recorder);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(HaRecorder, ha_recorder_free)
HaEnv *ha_recorder_env(HaRecorder *recorder); /* for crm_new() */
void ha_recorder_watch(HaRecorder *recorder, Crm *crm);

/* Instead of crm_step() and crm_committed(). */
void ha_recorder_step(HaRecorder *recorder);
void ha_recorder_committed(HaRecorder *recorder, uint64_t id, const GError *error);

/** ha_recorder_set_number: the next line has number @n */
void ha_recorder_set_number(HaRecorder *recorder, uint64_t n);
/** ha_recorder_begin_anew: the next line is a base: a file begins with one. */
void ha_recorder_begin_anew(HaRecorder *recorder);

/* ------------------------------------------------------------------ reading it again */

/** ha_decision_apply: brings @rows (as of the line before, or empty) to @line. Errors:
 *  Q_ERROR_INVALID: no decision, or not the one after */
bool ha_decision_apply(JsonObject *rows, JsonObject *line, GError **error);

/**
 * ha_decision_replay:
 * @rows: as of @line
 * @decided: (out) (transfer full): what the core decides now: {commit, events}, as text
 *
 * Returns: true: to the byte the same. Errors: Q_ERROR_CONFLICT: it differs, where;
 *   Q_ERROR_INVALID: the line is not of this version of the core
 */
bool ha_decision_replay(JsonObject *rows, JsonObject *line, char **decided, GError **error);
