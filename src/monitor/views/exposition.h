#pragma once
#include <glib.h>

/*
 * Prometheus's text format. It wants the series of one metric together, while they are found object
 * by object; so each metric has a buffer of its own. Nothing here uses printf for the usual values:
 * 3,000 VMs are 120,000 lines.
 */

typedef struct {
    const char *name;
    const char *help;
    gboolean is_counter;
} ExpositionMetric;

typedef struct Exposition Exposition;

/** exposition_new: @metrics must outlive it; below, a metric is its index there */
Exposition *exposition_new(const ExpositionMetric *metrics, size_t count);

/** exposition_object: the following series have the label id="@kind/@name", or id="@name" if @kind
 *  is %NULL, or no id if @name is %NULL too */
void exposition_object(Exposition *exposition, const char *kind, const char *name);

/** exposition_put: a negative @value is unknown, and is left out */
void exposition_put(Exposition *exposition, int metric, double value);

/** exposition_put_with: likewise, followed by pairs of label and value, and %NULL */
void exposition_put_with(Exposition *exposition, int metric, double value,
                         ...) G_GNUC_NULL_TERMINATED;

/** exposition_put_states: a series with the label `state` for each of @states (%NULL-terminated):
 *  1 for @current (nullable), else 0 */
void exposition_put_states(Exposition *exposition, int metric, const char *const *states,
                           const char *current);

/** exposition_finish: frees @exposition. Returns: (transfer full): the text */
GBytes *exposition_finish(Exposition *exposition);

/** exposition_append_number: @value is not negative; whole numbers have no exponent */
void exposition_append_number(GString *out, double value);
