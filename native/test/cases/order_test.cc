// The keys in byte order, compared with a sorted set (D28).
#include <algorithm>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "index/key_index.h"
#include "test/fixture.h"
#include "test/harness.h"

namespace plogdb::test {
namespace {

// Few letters, so that keys share prefixes and are prefixes of each other.
std::string OrderKey(SimRandom* random) {
  constexpr char kLetters[] = {'\0', 'a', '\x80', '\xff'};
  std::string key(random->Chance(10) ? 120 + 100 * random->Below(9) : 0, 'a');
  for (uint64_t i = random->Below(6) + 1; i > 0; --i) key.push_back(kLetters[random->Below(4)]);
  return random->Chance(2) ? key + std::string(200, 'z') : key;
}

void CheckSpan(const KeyOrder& order, const std::set<std::string>& model, SimRandom* random) {
  const std::string low = random->Chance(30) ? "" : OrderKey(random);
  const std::string high = OrderKey(random);
  KeySpan span{low, {}, random->Chance(50)};
  if (random->Chance(70)) span.high = high;
  std::vector<std::string_view> expected;
  for (auto it = model.lower_bound(low); it != model.end() && (!span.high || *it < high); ++it) expected.push_back(*it);
  if (span.reverse) std::ranges::reverse(expected);
  const size_t limit = 1 + random->Below(200);
  KeyList list;
  CHECK(order.List(span, limit, &list) == (expected.size() > limit));
  REQUIRE(list.size() == std::min(limit, expected.size()));
  for (size_t i = 0; i < list.size(); ++i) REQUIRE(list[i] == expected[i]);
}

CASE("order: spans equal those of a sorted set while it grows and shrinks (D28)") {
  SimRandom random(settings().seed);
  KeyOrder order;
  std::set<std::string> model;
  for (int step = 0; step < 40'000; ++step) {
    std::string key = OrderKey(&random);
    if (random.Chance(step / 5'000 % 2 == 0 ? 85 : 15)) {
      order.Insert(key);
      model.insert(key);
    } else {
      if (random.Chance(60) && model.lower_bound(key) != model.end()) key = *model.lower_bound(key);
      order.Erase(key);
      model.erase(key);
    }
    if (step % 20 == 0) CheckSpan(order, model, &random);
  }
  for (const std::string& key : model) order.Erase(key);
  CHECK(order.memory_bytes() < 200);
}

CASE("threads: the order that is built during writes has exactly the live keys (D28)") {
  KeyIndex index(0);
  std::set<std::string> model;
  SimRandom random(settings().seed);
  uint64_t lsn = 0;
  const auto write = [&] {
    for (int i = 0; i < 10'000; ++i) {
      const std::string key = "key" + std::to_string(random.Below(3'000));
      Record record{{.lsn = ++lsn}, random.Chance(40) ? RecordKind::kDrop : RecordKind::kPut, 0, key};
      DeadRecords dead;
      index.Apply(record, KeyHash(AsBytes(key)), false, &dead);
      model.erase(key);
      if (record.kind == RecordKind::kPut) model.insert(key);
    }
  };
  write();
  CHECK(index.order().memory_bytes() == 0);
  std::thread writer(write);
  KeyList list;
  while (!index.BuildOrder(5)) index.order().List({}, 50, &list);
  writer.join();
  CHECK(!index.order().List({}, SIZE_MAX, &list) && list.size() == model.size());
  for (size_t i = 0; i < list.size(); ++i) REQUIRE(model.contains(std::string(list[i])));
}

}  // namespace
}  // namespace plogdb::test
