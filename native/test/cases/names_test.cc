// Lists and counts of names (D33), against a model.
#include <algorithm>
#include <atomic>
#include <map>
#include <set>
#include <thread>

#include "index/slot_counts.h"
#include "test/cases/index_fixture.h"
#include "test/fixture.h"
#include "test/harness.h"

namespace plogdb::test {
namespace {

constexpr uint32_t kHashOffset = 40;

void SetPresence(KeyIndex* index, const std::string& key, uint64_t lsn, Presence presence) {
  Record record = MakeRecord(lsn, lsn, lsn);
  record.key = key;
  record.header[0] = presence == Presence::kLive ? kLiveClass : 2;
  record.header[kFlagsOffset] = presence == Presence::kDoubtful ? kEntryFlag : kChosenFlag | kEntryFlag;
  record.header[kHeaderFormatOffset] = kDeadlineFormat;
  DeadRecords dead;
  index->Apply(record, HashOf(key), false, &dead);
}

using Presences = std::map<std::string, Presence>;

Presences ListAll(const KeyIndex& index, const std::string& prefix, size_t limit, size_t* pages = nullptr) {
  Presences found;
  for (uint32_t from = 0; from < kRanks;) {
    NamePage page;
    index.ListNames({prefix, from, limit, {}}, &page);
    for (size_t i = 0; i < page.keys.size(); ++i) {
      CHECK(page.facts[i].rank >= from && page.facts[i].rank < page.next);
      CHECK(found.emplace(page.keys[i], page.facts[i].live_until > 0 ? Presence::kLive : Presence::kDoubtful).second);
    }
    from = page.next;
    if (pages != nullptr) ++*pages;
  }
  return found;
}

Presences RangeAll(const KeyIndex& index, std::string low, bool reverse, size_t limit) {
  Presences found;
  for (std::string high = low + "\xff";;) {
    NameRange page;
    CHECK(index.RangeNames({low, high, reverse, limit, {}}, &page));
    CHECK(page.rest ? page.keys.size() == limit : page.keys.size() <= limit);
    for (size_t i = 0; i < page.keys.size(); ++i) {
      const auto [at, is_new] =
          found.emplace(page.keys[i], page.facts[i].live_until > 0 ? Presence::kLive : Presence::kDoubtful);
      CHECK(is_new && at == (reverse ? found.begin() : std::prev(found.end())));
    }
    if (!page.rest) return found;
    (reverse ? high : low) = *page.rest;
  }
}

CASE("threads: names that are indexed during writes are listed and counted exactly (D33)") {
  const std::array<std::string, 3> databases = {"u", std::string("\xff\0u", 3), "\xff\x0f\x01"};
  KeyIndex index(0, kHashOffset);
  std::array<Presences, 2> models;
  const auto write = [&](size_t writer, uint64_t first, uint32_t percent_deleted) {
    SimRandom random(settings().seed + writer + first);
    for (uint64_t lsn = first; lsn < first + 40'000; ++lsn) {
      const std::string key = databases[random.Below(5) % 4 % 3] + std::to_string(2 * random.Below(9'000) + writer);
      models[writer].erase(key);
      if (!random.Chance(percent_deleted)) {
        SetPresence(&index, key, lsn, models[writer][key] = random.Chance(20) ? Presence::kDoubtful : Presence::kLive);
      } else if (random.Chance(50)) {
        SetPresence(&index, key, lsn, Presence::kAbsent);
      } else {
        Drop(&index, key, lsn);
      }
    }
  };
  const auto compare = [&](const std::string& prefix, size_t limit) {
    Presences expected;
    for (const auto& model : models) {
      for (auto it = model.lower_bound(prefix); it != model.end() && it->first.starts_with(prefix); ++it)
        expected.insert(*it);
    }
    CHECK(ListAll(index, prefix, limit) == expected);
    if (index.names_progress() < 1) return expected;
    for (const bool reverse : {false, true}) CHECK(RangeAll(index, prefix, reverse, limit) == expected);
    return expected;
  };
  write(0, 1, 10);
  compare("u1", 100);
  for (const uint32_t percent_deleted : {10u, 95u, 100u}) {
    std::thread one(write, 0, percent_deleted * 100'000, percent_deleted);
    std::thread other(write, 1, percent_deleted * 100'000, percent_deleted);
    while (!index.IndexNames(50)) ListAll(index, databases[1] + "77", 1000);
    one.join();
    other.join();
    for (const std::string& database : databases) {
      for (const char* start : {"1", "25", "777", "x"}) compare(database + start, 7);
      const Presences all = compare(database, 100);
      NameTally tally;
      REQUIRE(index.TallyNames(database, &tally));
      size_t keys = 0;
      size_t doubtful = tally.doubtful.size();
      for (const SlotTally& slot : tally.tallies) {
        keys += slot.keys;
        doubtful += slot.unnamed;
      }
      for (const auto& [key, presence] : all) doubtful -= presence == Presence::kDoubtful ? 1 : 0;
      CHECK(keys == all.size() && doubtful == 0);
    }
  }
}

CASE("threads: ranges of leaves that keep their order find each key that stays, beside others that change (D33)") {
  constexpr uint64_t kKeys = 600;
  constexpr uint64_t kPages = 20'000;
  const auto name_of = [](uint64_t number) { return "u" + std::to_string(10'000 + number); };
  KeyIndex index(0, kHashOffset);
  for (uint64_t i = 0; i < kKeys; i += 2) SetPresence(&index, name_of(i), i + 1, Presence::kLive);
  while (!index.IndexNames(1000)) {
  }
  std::atomic<uint64_t> pages = 0;
  std::thread writer([&] {
    SimRandom random(settings().seed);
    for (uint64_t lsn = kKeys; pages < kPages; ++lsn) {
      const Presence presence = random.Chance(50) ? Presence::kLive : Presence::kAbsent;
      SetPresence(&index, name_of(random.Below(kKeys) | 1), lsn, presence);
      for (const uint64_t seen = pages; pages == seen && seen < kPages;) std::this_thread::yield();
    }
  });
  SimRandom random(settings().seed + 1);
  std::vector<uint8_t> few_slots(kHashSlots);
  for (uint8_t& is_wanted : few_slots) is_wanted = random.Chance(10) ? 1 : 0;
  for (; pages < kPages; ++pages) {
    const uint64_t low = random.Below(kKeys);
    const uint64_t high = low + 1 + random.Below(kKeys - low);
    const bool reverse = random.Chance(50);
    const size_t limit = 1 + random.Below(30);
    const auto slots = random.Chance(30) ? std::span(few_slots) : std::span<uint8_t>();
    const auto is_wanted = [&](const std::string& key) {
      return slots.empty() || slots[SlotOfKey(key.substr(1))] != 0;
    };
    NameRange page;
    CHECK(index.RangeNames({name_of(low), name_of(high), reverse, limit, slots}, &page));
    CHECK(page.rest ? page.keys.size() == limit : page.keys.size() <= limit);
    std::vector<std::string> expected;
    for (uint64_t i = low + low % 2; i < high; i += 2)
      if (is_wanted(name_of(i)) && (!page.rest || (name_of(i) < *page.rest) != reverse)) expected.push_back(name_of(i));
    if (reverse) std::ranges::reverse(expected);
    std::vector<std::string> found;
    for (size_t i = 0; i < page.keys.size(); ++i)
      if (page.keys[i].back() % 2 == 0) found.emplace_back(page.keys[i]);
    CHECK(found == expected);
  }
  writer.join();
}

CASE("repeated ranges find both of two keys that have the same short hash (D33)") {
  std::map<uint32_t, std::string> by_hash;
  Presences expected;
  for (uint64_t i = 0; expected.empty(); ++i) {
    const std::string key = "u" + std::to_string(i);
    const auto [known, is_new] = by_hash.emplace(ShortHash(HashOf(key)), key);
    if (!is_new) expected = {{key, Presence::kLive}, {known->second, Presence::kLive}};
  }
  for (char digit = '0'; digit <= '9'; ++digit) expected[{'u', digit, 'x'}] = Presence::kLive;
  KeyIndex index(0, kHashOffset);
  uint64_t lsn = 0;
  for (const auto& [key, presence] : expected) SetPresence(&index, key, ++lsn, presence);
  while (!index.IndexNames(1000)) {
  }
  for (const bool reverse : {false, true}) CHECK(RangeAll(index, "u", reverse, 1) == expected);
}

CASE("names with a rare prefix come in one page, and long names cost a few bytes each (D33)") {
  constexpr uint64_t kKeys = 100'000;
  const std::string start = "u" + std::string(60, 'x');
  KeyIndex index(0, kHashOffset);
  for (uint64_t i = 1; i <= kKeys; ++i) SetPresence(&index, start + std::to_string(i) + start, i, Presence::kLive);
  StoreStats before;
  StoreStats after;
  index.AddStats(&before);
  while (!index.IndexNames(1000)) {
  }
  index.AddStats(&after);
  CHECK(after.index_bytes - before.index_bytes < 9 * kKeys);
  size_t pages = 0;
  CHECK(ListAll(index, start + "4711", 12, &pages).size() == 11 && pages == 1);
}

}  // namespace
}  // namespace plogdb::test
