// The class SectorThreads of src/storage/native/disk-tools.ts.
#pragma once

#include <napi.h>

namespace plogdb::binding {

Napi::Function DefineSectorThreads(Napi::Env env);

}  // namespace plogdb::binding
