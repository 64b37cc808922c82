#pragma once
#include "base/section_config.h"

/*
 * Round-trip guard: a writer parses its own output and commits only if that gives back the
 * values that were checked. This file has the parts that all file formats share.
 */

/**
 * q_round_trip_refuse:
 * @key: (nullable): the option that would be read back differently
 * @value: (nullable): its value; it may be a secret, so only an offending character is quoted
 *
 * Sets Q_ERROR_INVALID with the likely cause.
 *
 * Returns: false
 */
bool q_round_trip_refuse(GError **error, const char *key, const char *value);

/**
 * q_line_round_trips:
 * @key: (nullable): named in the error
 *
 * Returns: whether q_text_lines() reads @line back as one line, unchanged
 */
bool q_line_round_trips(const char *key, const char *line, GError **error);

/**
 * q_section_config_checked_text:
 * @error: Q_ERROR_INVALID, naming the first key or section that would be read back differently
 *
 * q_section_config_text() for a commit. Lines that the parser does not understand are written back
 * verbatim and never cause a refusal.
 *
 * Returns: (transfer full) (nullable): the text
 */
char *q_section_config_checked_text(const QSectionConfig *config, GError **error);
