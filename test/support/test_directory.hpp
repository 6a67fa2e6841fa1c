// A directory for the tests of those who read many keys: it answers after a while, and counts how
// many are read at the same time, and what is published. The loop's thread.
#pragma once

#include <algorithm>
#include <chrono>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "directory/directory.hpp"

namespace moshpit {

class TestDirectory final : public Directory {
 public:
  // What others left under a key.
  using Stands = std::function<std::vector<Record>(const DirectoryKey&)>;
  TestDirectory(Loop& loop, Stands stands) : loop_(loop), stands_(std::move(stands)) {}

  static constexpr Duration reading_takes = std::chrono::milliseconds(10);

  Task<> publish(DirectoryKey, Bytes, Duration) override {
    ++published;
    co_return;
  }
  std::size_t estimated_peers() const override { return peers; }
  Task<std::vector<Record>> look_up(DirectoryKey key) override { return read(key); }
  Task<std::vector<Record>> glance(DirectoryKey key) override { return read(key); }
  std::unique_ptr<Watch> attend(DirectoryKey key, Bytes) override {
    return std::make_unique<Attendance>(loop_, stands_(key));
  }

  std::size_t peers = 1;
  std::size_t published = 0;
  std::size_t reads = 0;
  std::size_t most_at_once = 0;

 private:
  class Attendance final : public Watch {
   public:
    Attendance(Loop& loop, std::vector<Record> others) : records_(loop), informed_(loop) {
      for (Record& record : others) records_.put(std::move(record));
      informed_.set();
    }
    Mailbox<Record>& records() override { return records_; }
    Event& informed() override { return informed_; }
    bool placed() const override { return true; }

   private:
    Mailbox<Record> records_;
    Event informed_;
  };

  Task<std::vector<Record>> read(DirectoryKey key) {
    ++reads;
    ++under_way_;
    most_at_once = std::max(most_at_once, under_way_);
    co_await loop_.sleep_for(reading_takes);
    --under_way_;
    co_return stands_(key);
  }

  Loop& loop_;
  Stands stands_;
  std::size_t under_way_ = 0;
};

}  // namespace moshpit
