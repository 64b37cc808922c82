#pragma once
#include "api/section_file.h"

/* Storages: /storage, /nodes/{node}/storage/…, and what only `pvesm` has. */
extern const ApiSectionFile api_storages;
extern const ApiMethod api_storage_status;  /* of every storage, on a node */
extern const ApiMethod api_storage_one;     /* of one */
extern const ApiMethod api_storage_content; /* volumes */
extern const ApiMethod api_storage_alloc;
extern const ApiMethod api_storage_volume;
extern const ApiMethod api_storage_free;
extern const ApiMethod api_storage_path;
extern const ApiMethod api_storage_upload;
extern const ApiMethod api_storage_upload_target; /* for the server */
extern const ApiMethod api_storage_parts;
extern const ApiMethod api_storage_mark; /* notes, protection */
extern const ApiMethod api_storage_copy;
extern const ApiMethod api_storage_download;
extern const ApiMethod api_storage_url_metadata;
extern const ApiMethod api_storage_prune_list;
extern const ApiMethod api_storage_prune;
extern const ApiMethod api_storage_prune_command;
extern const ApiMethod api_storage_scan_index;
extern const ApiMethod api_storage_scan_nfs;
extern const ApiMethod api_storage_scan_cifs;
extern const ApiMethod api_storage_scan_iscsi;
extern const ApiMethod api_storage_scan_lvm;
extern const ApiMethod api_storage_scan_lvmthin;
extern const ApiMethod api_storage_scan_zfs;
extern const ApiMethod api_storage_export;
extern const ApiMethod api_storage_import;
extern const ApiMethod api_storage_api_version;
extern const ApiMethod api_storage_extract_config;

extern const ApiMethod *const api_storage_methods[];
