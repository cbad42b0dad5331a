// The constants that TypeScript compares with its own copies. A constant that is missing here fails that comparison.
#include "binding/batch_layout.h"

namespace plogdb::layout {
namespace {

constexpr double AsDouble(auto enumerator) { return static_cast<double>(enumerator); }

constexpr Constant kConstants[] = {
    {"version", kVersion},
    {"opPut", kOpPut},
    {"opMark", kOpMark},
    {"opRead", kOpRead},
    {"opDrop", kOpDrop},
    {"opDropThrough", kOpDropThrough},
    {"opKind", kOpKind},
    {"opKeyBytes", kOpKeyBytes},
    {"opPosition", kOpPosition},
    {"opFloor", kOpFloor},
    {"opValueBytes", kOpValueBytes},
    {"opHeader", kOpHeader},
    {"opFixedBytes", kOpFixedBytes},
    {"maxLoadKeys", kMaxLoadKeys},
    {"loadedSlots", kLoadedSlots},
    {"loadedFlags", kLoadedFlags},
    {"flagCorrupt", kFlagCorrupt},
    {"loadedBucket", kLoadedBucket},
    {"loadedFirst", kLoadedFirst},
    {"slotPosition", kSlotPosition},
    {"slotFloor", kSlotFloor},
    {"slotLsn", kSlotLsn},
    {"slotInSlab", kSlotInSlab},
    {"slotOffset", kSlotOffset},
    {"slotBytes", kSlotBytes},
    {"slotHeader", kSlotHeader},
    {"loadedSlotBytes", kLoadedSlotBytes},
    {"loadedBytes", kLoadedBytes},
    {"maxInlineBytes", kMaxInlineBytes},
    {"getFirst", kGetFirst},
    {"getAbsent", kGetAbsent},
    {"getOnDisk", kGetOnDisk},
    {"getCorrupt", kGetCorrupt},
    {"getNoRoom", kGetNoRoom},
    {"eventsSlabEnd", kEventsSlabEnd},
    {"eventsFirst", kEventsFirst},
    {"eventBatch", AsDouble(CompletionKind::kBatch)},
    {"eventRead", AsDouble(CompletionKind::kRead)},
    {"eventFailed", AsDouble(CompletionKind::kFailed)},
    {"eventBadBlock", AsDouble(CompletionKind::kBadBlock)},
    {"eventDamaged", AsDouble(CompletionKind::kDamaged)},
    {"eventBulkRead", AsDouble(CompletionKind::kBulkRead)},
    {"eventKind", kEventKind},
    {"eventStatus", kEventStatus},
    {"eventTag", kEventTag},
    {"eventOffset", kEventOffset},
    {"eventValueBytes", kEventValueBytes},
    {"eventHasValue", kEventHasValue},
    {"eventBytes", kEventBytes},
    {"slabAlign", kSlabAlign},
    {"statClasses", kStatClasses},
    {"statCount", kStatCount},
    {"scanKeyBytes", kScanKeyBytes},
    {"scanPosition", kScanPosition},
    {"scanHeader", kScanHeader},
    {"scanFixedBytes", kScanFixedBytes},
    {"cursorDone", kCursorDone},
    {"cursorUntil", kCursorUntil},
    {"cursorBytes", kCursorBytes},
    {"maxScanKeys", kMaxScanKeys},
    {"wakeCompletions", kWakeCompletions},
    {"wakeOpened", kWakeOpened},
    {"wakeClosed", kWakeClosed},
    {"headerBytes", kHeaderBytes},
    {"maxKeyBytes", kMaxKeyBytes},
    {"maxVolumes", kMaxVolumes},
    {"maxNodeIdBytes", kMaxNodeIdBytes},
    {"minVolumeBytes", kMinVolumeBytes},
    {"digestBuckets", kDigestBuckets},
    {"smallValueBytes", kSmallValueBytes},
    {"statusOk", AsDouble(StatusCode::kOk)},
    {"statusDiskFull", AsDouble(StatusCode::kDiskFull)},
    {"statusFailed", AsDouble(StatusCode::kFailed)},
    {"statusCorrupt", AsDouble(StatusCode::kCorrupt)},
    {"statusTooLarge", AsDouble(StatusCode::kTooLarge)},
    {"statusClosed", AsDouble(StatusCode::kClosed)},
    {"statusNotFound", AsDouble(StatusCode::kNotFound)},
    {"statusInvalidArgument", AsDouble(StatusCode::kInvalidArgument)},
    {"statusLocked", AsDouble(StatusCode::kLocked)},
    {"statusForeign", AsDouble(StatusCode::kForeign)},
    {"statusIoError", AsDouble(StatusCode::kIoError)},
    {"statusLostWrites", AsDouble(StatusCode::kLostWrites)},
    {"durabilityFlush", AsDouble(Durability::kFlush)},
    {"durabilityDevice", AsDouble(Durability::kDevice)},
    {"durabilityNone", AsDouble(Durability::kNone)},
    {"ioDirect", AsDouble(IoMode::kDirect)},
    {"ioBuffered", AsDouble(IoMode::kBuffered)},
    {"ioMemory", AsDouble(IoMode::kMemory)},
    {"stateOpen", AsDouble(StoreState::kOpen)},
    {"stateFailed", AsDouble(StoreState::kFailed)},
    {"stateClosed", AsDouble(StoreState::kClosed)},
};

}  // namespace

std::vector<Constant> Constants() {
  std::vector<Constant> all(std::begin(kConstants), std::end(kConstants));
  for (const Statistic& statistic : kStatistics) {
    all.push_back({statistic.name, static_cast<double>(&statistic - kStatistics)});
  }
  return all;
}

}  // namespace plogdb::layout
