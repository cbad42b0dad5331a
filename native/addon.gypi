# The build of plogdb.node, for node-gyp: the engine, and native/binding, the only code that includes Node's headers. The
# archive plogdb_shared has what the simulator's addon in binding.gyp needs too. Every compiler warning is an error.
#
# scripts/build-addon.mjs writes the files in build/units, each of which includes several sources. Paths are relative to
# this file, but commands run in the folder above.
{
  "target_defaults": {
    "include_dirs": [
      ".",
      "<!(node -p \"require('node-addon-api').include_dir\")"
    ],
    "defines": [
      "NAPI_VERSION=8",
      "NODE_ADDON_API_DISABLE_CPP_EXCEPTIONS",
      "NODE_ADDON_API_DISABLE_DEPRECATED",
      # A worker thread can be terminated during a call. Nothing can be thrown then. Without this option, an attempt to
      # throw would abort the process.
      "NODE_API_SWALLOW_UNTHROWABLE_EXCEPTIONS",
      "_FILE_OFFSET_BITS=64"
    ],
    "cflags": [
      "-O2",
      "-Wall",
      "-Wextra",
      "-Wconversion",
      "-Werror",
      "-fPIC",
      "-fvisibility=hidden",
      "-isystem <!(node -p \"require('node-addon-api').include_dir\")"
    ],
    "cflags_cc!": [
      "-std=gnu++17",
      "-std=gnu++20"
    ],
    "cflags_cc": [
      "-std=c++20",
      "-fno-rtti",
      "-fno-exceptions"
    ]
  },
  "targets": [
    {
      "target_name": "plogdb_shared",
      "type": "static_library",
      "sources": [
        "<!@(node scripts/build-addon.mjs --units && ls build/units/shared_*.cc)"
      ]
    },
    {
      "target_name": "plogdb",
      "dependencies": [
        "plogdb_shared"
      ],
      "sources": [
        "../build/units/addon.cc"
      ],
      "libraries": [
        "-pthread"
      ]
    }
  ]
}
