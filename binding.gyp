# The addons of a checkout, for node-gyp. plogdb.node is the product. plogdb_sim.node runs the same engine on simulated
# disks, for tests. The package leaves this file out, because yarn and pnpm compile every package that has one.
{
  "includes": ["native/addon.gypi"],
  "targets": [
    {
      "target_name": "plogdb_sim",
      "dependencies": ["plogdb_shared"],
      "sources": ["build/units/sim.cc"],
      "libraries": ["-pthread"]
    }
  ]
}
