# The build of both addons, for node-gyp. This file is not called binding.gyp, because some package managers compile every
# package that has one, even if it contains the binaries. scripts/build-addon.mjs copies it to where node-gyp expects
# binding.gyp, provides Node's headers, and writes the files in build/units, each of which includes several sources.
#
# plogdb.node is the product: the engine, and native/binding, the only code that includes Node's headers. plogdb_sim.node
# runs the same engine on simulated disks, for the tests of this repository. The package contains no native/sim, so an
# installation does not compile it. The archive plogdb_shared has what both need. Every compiler warning is an error.
{
  "target_defaults": {
    "include_dirs": [
      "native",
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
        "<!@(ls build/units/shared_*.cc)"
      ]
    },
    {
      "target_name": "plogdb",
      "dependencies": [
        "plogdb_shared"
      ],
      "sources": [
        "build/units/addon.cc"
      ],
      "libraries": [
        "-pthread"
      ]
    }
  ],
  "conditions": [
    [
      "'<!(test -d native/sim && echo yes || echo no)' == 'yes'",
      {
        "targets": [
          {
            "target_name": "plogdb_sim",
            "dependencies": [
              "plogdb_shared"
            ],
            "sources": [
              "build/units/sim.cc"
            ],
            "libraries": [
              "-pthread"
            ]
          }
        ]
      }
    ]
  ]
}
