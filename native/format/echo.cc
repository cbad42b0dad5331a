// An echo is its kind, five varints and its content. A zero byte ends the echoes of a block.
#include "format/echo.h"

#include "base/varint.h"

namespace plogdb {

std::vector<uint8_t> EncodeEcho(const Echo& echo) {
  constexpr size_t kMostHeadBytes = 32;
  std::vector<uint8_t> out;
  out.reserve(kMostHeadBytes + echo.content.size());
  out.push_back(static_cast<uint8_t>(echo.kind));
  const uint64_t fields[] = {echo.generation, echo.block, echo.blocks, echo.count, echo.content.size()};
  for (const uint64_t field : fields) AppendVarint(field, &out);
  out.insert(out.end(), echo.content.begin(), echo.content.end());
  return out;
}

std::optional<Echo> TakeEcho(std::span<const uint8_t>* padding) {
  if (padding->empty() || padding->front() == 0) return std::nullopt;
  // Callers skip kinds that they do not know.
  const auto kind = static_cast<EchoKind>(padding->front());
  std::span<const uint8_t> rest = padding->subspan(1);
  uint64_t fields[5] = {};
  for (uint64_t& field : fields) {
    if (!ReadVarint(&rest, &field)) return std::nullopt;
  }
  const auto [generation, block, blocks, count, bytes] = fields;
  if (block > UINT32_MAX || blocks == 0 || blocks > UINT32_MAX - block || count > UINT16_MAX) return std::nullopt;
  if (bytes > rest.size()) return std::nullopt;
  *padding = rest.subspan(bytes);
  return Echo{kind,
              generation,
              static_cast<uint32_t>(block),
              static_cast<uint32_t>(blocks),
              static_cast<uint32_t>(count),
              rest.first(bytes)};
}

}  // namespace plogdb
