// A summary needs neither a flush nor a particular order of writes: a reader accepts it only if it is complete.
#include "write/summary_writer.h"

#include <utility>

namespace plogdb {

SummaryWriter::SummaryWriter(const VolumeParts& volume, SummaryStart start)
    : volume_(volume), open_(std::move(start.open)) {
  for (auto& summary : start.sealed) sealed_.push_back(std::move(summary));
}

void SummaryWriter::AddRun(const FoundRun& run, uint64_t generation) {
  if (open_ == nullptr || open_->generation() != generation) {
    const ExtentPlace place{volume_, volume_.geometry.extent_of(run.reference.block)};
    open_ = std::make_unique<SummaryBuilder>(place, generation);
  }
  open_->AddRun(run);  // unusable if runs of this generation are missing
  if (run.kind != RunKind::kSeal) return;
  ReportFill(false);
  // Space was reserved (D12), except when an earlier process found damage in the extent and had no summary for it.
  const bool fits = run.reference.end() + open_->blocks() <= volume_.geometry.end_block(open_->extent());
  if (fits) sealed_.push_back(std::move(open_));
  open_.reset();
}

void SummaryWriter::ReportFill(bool after_copy_run) {
  if (open_ == nullptr) return;
  if (after_copy_run) open_->CountCopyRun();
  volume_.extents->SetFill(open_->extent(), open_->fill());
}

Status SummaryWriter::Step(uint64_t* bytes) {
  if (sealed_.empty()) return Status::Ok();
  SummaryBuilder& summary = *sealed_.front();
  // The end of an extent that was sealed on a full file system may not be allocated.
  const bool kept = volume_.extents->IsSealed(summary.extent(), summary.generation()) &&
                    volume_.extents->IsAllocated(summary.extent());
  if (kept && next_block_ == 0) summary.Finish();
  const auto part = kept ? summary.Part(next_block_) : std::span<const uint8_t>();
  if (part.empty()) {
    sealed_.pop_front();
    next_block_ = 0;
    return Status::Ok();
  }
  const uint32_t first_block = volume_.geometry.end_block(summary.extent()) - summary.blocks();
  const Status status = volume_.device->Write(uint64_t{first_block + next_block_} * kBlockBytes, part);
  next_block_ += static_cast<uint32_t>(part.size() / kBlockBytes);
  *bytes += part.size();
  return status;
}

}  // namespace plogdb
