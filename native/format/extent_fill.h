// What was written into one generation of an extent. The writer and an opening count it in the same way, from runs and
// records. The extent map derives from it what live records take, and what merge can free (space/extent_use.h).
#pragma once

#include <cstdint>

#include "format/record.h"

namespace plogdb {

class ExtentFill {
 public:
  // Records must come in the order of their places.
  void Add(const Record& record);
  // The space for the echoes of all records (D27). A run can leave them out, or put them into its padding.
  uint64_t echo_bytes() const;

  RecordTally records;
  uint64_t directory_bytes = 0;
  uint64_t summary_bytes = 0;
  uint32_t largest_record_bytes = 0;
  uint32_t run_blocks = 0;  // from the first run to the end of the last one
  uint32_t copy_runs = 0;   // runs that hold only merge's copies; an opening does not know them

 private:
  uint64_t earlier_echo_bytes_ = 0;
  uint32_t last_block_ = 0;        // in which a record begins
  uint32_t last_entry_bytes_ = 0;  // of the records that begin there
};

}  // namespace plogdb
