// Runs a stepped store on simulated disks.
#include "test/fixture.h"

#include <cstring>
#include <utility>

#include "base/crc32c.h"
#include "format/format.h"

namespace plogdb::test {

std::vector<std::string> MakeKeys(size_t count) {
  std::vector<std::string> keys;
  for (size_t i = 0; i < count; ++i) keys.push_back("key" + std::to_string(i));
  return keys;
}

std::string MakeValue(uint64_t seed, size_t bytes) {
  SimRandom random(seed + 77);
  std::string value(bytes + 7, '\0');  // whole words are much faster under sanitizers
  char* const text = value.data();
  for (size_t i = 0; i < bytes; i += 8) {
    const uint64_t word = random.Next();
    std::memcpy(text + i, &word, sizeof(word));
  }
  value.resize(bytes);
  return value;
}

std::vector<uint8_t> MakeHeader(uint64_t seed) {
  const std::string bytes = MakeValue(seed ^ 0x5555, kHeaderBytes);
  return {bytes.begin(), bytes.end()};
}

Fixture::Fixture(size_t volumes, uint64_t bytes) {
  for (size_t i = 0; i < volumes; ++i) options.volumes.push_back({"disk" + std::to_string(i), bytes});
  options.stepped = true;
  options.node_id = "n1";
  options.seed = 42;
  options.device_factory = factory.get();
  options.now_us = Now;
  options.now_context = this;
  options.wake = Wake;
  options.wake_context = this;
}

Status Fixture::Open() {
  store.reset();
  last_token = 0;
  ended.clear();
  completions.clear();
  options.now_context = this;
  return Store::Open(options, &store, &report);
}

void Fixture::CopyDisks(const Fixture& from) {
  for (const VolumeOptions& volume : from.options.volumes) {
    factory->Put(volume.path, std::make_shared<SimDisk>(*from.factory->Find(volume.path)));
  }
  report = from.report;
}

// The store object still writes to its disks when it is destroyed. So the test continues with copies made before that.
void Fixture::Crash(uint64_t seed) {
  SimRandom random(seed);
  auto survivors = std::make_shared<SimDeviceFactory>();
  for (const VolumeOptions& volume : options.volumes) {
    const auto disk = factory->Find(volume.path);
    if (disk == nullptr) continue;
    auto copy = std::make_shared<SimDisk>(*disk);
    copy->LosePower(&random);
    survivors->Put(volume.path, std::move(copy));
  }
  store.reset();
  factory = std::move(survivors);
  options.device_factory = factory.get();
}

Status SubmitTo(Store* store, const std::vector<PutSpec>& specs, uint64_t token) {
  std::vector<std::vector<uint8_t>> headers;
  std::vector<BatchOp> ops;
  headers.reserve(specs.size());
  for (const PutSpec& spec : specs) {
    headers.push_back(MakeHeader(spec.header));
    ops.push_back(
        {spec.kind, AsBytes(spec.key), spec.position, spec.lowest_retained, headers.back(), AsBytes(spec.value)});
  }
  return store->SubmitBatch(ops, token);
}

uint64_t Fixture::Submit(const std::vector<PutSpec>& specs) {
  const Status status = SubmitTo(store.get(), specs, ++last_token);
  if (!status.ok()) ended[last_token] = status.code();
  return last_token;
}

void Fixture::Drain() {
  std::vector<Completion> fresh;
  store->DrainCompletions(&fresh);
  for (Completion& completion : fresh) {
    if (completion.kind == CompletionKind::kBatch) ended[completion.token] = completion.status;
    completions.push_back(std::move(completion));
  }
}

void Fixture::StepAll() {
  while (store->Step(nullptr)) {
  }
  Drain();
}

void Fixture::LoadCache() {
  store->LoadCache();
  while (Stats().load_progress < 1) {
    if (!store->Step(nullptr)) clock_us += 1000;
  }
}

void Fixture::Idle() {
  StepAll();
  clock_us += 200'000;
  StepAll();
}

void Fixture::RunFor(uint64_t seconds) {
  for (uint64_t i = 0; i < seconds * 50; ++i) {
    clock_us += 20'000;
    StepAll();
  }
}

StatusCode Fixture::Run(const std::vector<PutSpec>& ops) {
  const uint64_t token = Submit(ops);
  StepAll();
  const auto found = ended.find(token);
  return found == ended.end() ? StatusCode::kNotFound : found->second;
}

StatusCode Fixture::Put(const std::string& key, uint64_t position, uint64_t lowest_retained, const std::string& value) {
  return Run({{OpKind::kPut, key, position, lowest_retained, position, value}});
}

StatusCode Fixture::ReadValue(const std::string& key, uint64_t position, std::string* value) {
  const size_t before = completions.size();
  constexpr uint64_t kTag = 4711;
  if (!store->Read(AsBytes(key), position, kTag).ok()) return StatusCode::kClosed;
  StepAll();
  for (size_t i = before; i < completions.size(); ++i) {
    if (completions[i].kind != CompletionKind::kRead) continue;
    if (value != nullptr) *value = AsText(completions[i].value.bytes());
    return completions[i].status;
  }
  return StatusCode::kIoError;
}

bool Fixture::Holds(const std::string& key, uint64_t position, const std::string& value) {
  std::string found;
  return ReadValue(key, position, &found) == StatusCode::kOk && found == value;
}

LoadedKey Fixture::Load(const std::string& key) {
  LoadedKey loaded;
  store->Load(AsBytes(key), &loaded);
  return loaded;
}

StoreStats Fixture::Stats() {
  StoreStats stats;
  store->Stats(&stats);
  return stats;
}

std::string Dump(Fixture* fixture, const std::vector<std::string>& keys) {
  std::string text;
  for (const std::string& key : keys) {
    const LoadedKey loaded = fixture->Load(key);
    text += key + (loaded.corrupt ? " corrupt" : "");
    for (uint32_t i = 0; i < loaded.slots; ++i) {
      const SlotView& slot = loaded.slot[i];
      std::string value;
      const StatusCode status = fixture->ReadValue(key, slot.position, &value);
      text += " " + std::to_string(slot.position) + "/" + std::to_string(slot.lowest_retained) + "/" +
              std::to_string(slot.lsn) + "/" + std::to_string(KeyHash(slot.header)) + "/" + StatusCodeName(status) +
              "/" + std::to_string(value.size()) + "/" + std::to_string(Crc32c(AsBytes(value)));
    }
    text += "\n";
  }
  return text;
}

}  // namespace plogdb::test
