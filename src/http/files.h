#pragma once
#include "http/server.h"

/*
 * The web console's files, made by ui/: the folder `www` beside this program (a build folder), else
 * /usr/share/quorate/www. "DIR/" is DIR/index.html. Of NAME and NAME.gz beside it, who takes gzip
 * gets the second.
 *
 * A name with a hash in it (app-3KXW5T7Q.js: eight capitals and digits, as esbuild writes them) is
 * kept by browsers for good; pages are never kept, everything else is asked for again (304). Pages
 * run under a strict policy; console.html may style its terminal by itself.
 */
typedef struct HttpFiles HttpFiles;

typedef struct {
    GBytes *content; /* (transfer none) */
    const char *type;
    const char *cache, *policy;
    int64_t changed_at_s;
    bool is_gzip;
} HttpFile;

HttpFiles *http_files_new(void); /* lives as long as the process */

/** http_files_find: @path as in the request. Returns: false if there is no such file. */
bool http_files_find(HttpFiles *files, const char *path, bool takes_gzip, HttpFile *file);

/** http_file_answer: ends the request: 200, or 304 if the caller has this version. */
void http_file_answer(HttpRequest *request, const HttpFile *file);
