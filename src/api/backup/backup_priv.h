#pragma once
#include "api/backup/methods.h"
#include "base/section_config.h"

/* The options of backup/options.h as parameters. */
extern const ApiSplice api_backup_options;

#define BACKUP_PARAM_ID(Type)                                                                      \
    API_PARAM(Type, id, API_STRING, .max_length = 50, .pattern = "\\S+", .doc = "The job.")

#define BACKUP_PARAM_EXCLUDE_PATH(Type)                                                            \
    API_PARAM(Type, exclude_path, API_ARRAY, API_NAME("exclude-path"), .optional = true,           \
              .doc = "For containers; has no effect.")

/* The members of a response that lists options, for a table of ApiColumn. */
#define BACKUP_OPTION_COLUMNS                                                                      \
    { "storage", API_STRING, .optional = true, .doc = "Storage for the archives." },               \
        { "mode", API_STRING, .optional = true, .doc = "snapshot, suspend or stop." },             \
        { "compress", API_STRING, .optional = true, .doc = "Compression." },                       \
    {                                                                                              \
        "notes-template", API_STRING, .optional = true, .doc = "Notes for each archive."           \
    }

/** api_backup_check_options: the privileges that single options need. */
[[nodiscard]] bool api_backup_check_options(ApiCall *call, GHashTable *given, GError **error);

/** api_backup_check_archive: whether the caller may read @archive, a volume ID or a path. */
[[nodiscard]] bool api_backup_check_archive(ApiCall *call, const char *archive, GError **error);

/** api_backup_drop_empty: an empty option is one that was not given. */
void api_backup_drop_empty(GHashTable *given);

/** api_backup_put_option: adds an option to @row with its JSON type. */
void api_backup_put_option(JsonObject *row, const char *name, const char *value);

/** api_backup_check_pool: whether @pool (nullable) exists. */
[[nodiscard]] bool api_backup_check_pool(ApiCall *call, const char *pool, GError **error);

/** api_backup_find_job: Q_ERROR_NOT_FOUND if jobs.cfg has no such job. */
QSection *api_backup_find_job(const QSectionConfig *config, const char *id, GError **error);

/** api_backup_check_may_run: a run prunes, so it needs the privileges for changing the schedule. */
[[nodiscard]] bool api_backup_check_may_run(ApiCall *call, const QSection *job, GError **error);

extern const ApiMethod api_backup_job_run;
