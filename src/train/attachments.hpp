// Attachments: the part of a model that late and resumed peers get bit for bit, and that is never
// averaged (TrainedModel::attachments). It follows the state in downloads.
#pragma once

#include <algorithm>
#include <functional>
#include <span>
#include <utility>

#include "moshpit/trained_model.hpp"

namespace moshpit {

inline constexpr const char* attachments_section = "attachments";  // of a checkpoint

class Attachments {
 public:
  explicit Attachments(const TrainedModel& model)
      : values_(model.attachments), fetch_(model.fetch), store_(model.store) {}
  // Of a copy in main memory.
  Attachments(std::span<float> values, std::function<void(std::span<const float>)> store)
      : values_(values), fetch_([](auto) {}), store_(std::move(store)) {}

  std::size_t size() const { return values_.size(); }

  std::span<const float> read() const {
    if (!values_.empty()) fetch_(values_);
    return values_;
  }

  // Takes the last size() of the values.
  void load_from_end_of(std::span<const float> values) {
    if (values_.empty()) return;
    std::ranges::copy(values.last(size()), values_.begin());
    store_(values_);
  }

 private:
  std::span<float> values_;
  std::function<void(std::span<float>)> fetch_;
  std::function<void(std::span<const float>)> store_;
};

}  // namespace moshpit
