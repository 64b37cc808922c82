#include "monitor/checks/table.h"

constexpr int64_t DAY_S = 24 * 3600;

static void
check_certificate(Survey *survey, const MonitorCertificate *certificate)
{
    int64_t left_s = certificate->expires_s - survey->cluster->now_s;
    int stage = (left_s <= 30 * DAY_S) + (left_s <= 7 * DAY_S) + (left_s <= DAY_S);

    if (stage == 0) {
        return;
    }
    g_autoptr(GDateTime) time = g_date_time_new_from_unix_local(certificate->expires_s);
    g_autofree char *date = time != nullptr ? g_date_time_format(time, "%F %T %Z") : g_strdup("?");
    /* The cluster's CA cannot renew that one. */
    bool is_custom = g_str_equal(certificate->filename, "pveproxy-ssl.pem");

    FOUND(survey,
          left_s <= 0 ? FINDING_CERTIFICATE_EXPIRED
          : stage > 1 ? FINDING_CERTIFICATE_URGENT
                      : FINDING_CERTIFICATE_EXPIRES,
          .node = certificate->node, .file = certificate->filename, .date = date, .stage = stage,
          .number = MAX(left_s + DAY_S - 1, 0) / DAY_S, .cause = is_custom ? "custom" : nullptr);
}

void
check_certificates(Survey *survey)
{
    g_autoptr(GArray) certificates = monitor_certificates(survey->cluster);

    if (certificates == nullptr) {
        survey_unknown(survey, "certificate/");
    }
    for (guint i = 0; certificates != nullptr && i < certificates->len; i++) {
        check_certificate(survey, &g_array_index(certificates, MonitorCertificate, i));
    }
}
