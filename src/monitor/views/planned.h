#pragma once
#include "monitor/facts/survey.h"

/**
 * planned_mark:
 *
 * Gives the fact `planned` to the findings that planned work on their nodes explains. This is only
 * for alerts: a rolling update has to stop at a fault that it has caused.
 */
void planned_mark(const Survey *survey);
