// What `plogdb bench disk` needs beside a store. src/storage/native/disk-tools.ts describes the calls.
#pragma once

#include <napi.h>

namespace plogdb::binding {

void ExportDiskTools(Napi::Env env, Napi::Object exports);

}  // namespace plogdb::binding
