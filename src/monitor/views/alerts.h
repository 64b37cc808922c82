#pragma once
#include "monitor/facts/survey.h"
#include "notify/core/conditions.h"

/** alerts_of: (transfer full): the findings of @survey whose row has an alert, as conditions */
NotifyFindings *alerts_of(const Survey *survey);
