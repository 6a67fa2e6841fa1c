// RunHistory: the figures of a run over time, for the live page's charts. However long the run is,
// it keeps about as many points as a chart has pixels, each the mean of its time span. Pure.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <nlohmann/json_fwd.hpp>
#include <optional>
#include <vector>

#include "web/diagnosis.hpp"

namespace moshpit {

class RunHistory {
 public:
  // `working`: the machines that have not been lost.
  void add(double second, const std::vector<MemberStatus>& working, const Diagnosis& diagnosis);

  // The keys `history` and `moments` (docs/reference/json.md).
  nlohmann::json columns() const;
  nlohmann::json moments() const;

 private:
  enum Figure : std::uint8_t {
    loss,
    least_loss,
    largest_loss,
    samples_per_second,
    machines,
    period_seconds,
    bytes_per_second,
    figures
  };
  struct Mean {
    double sum = 0;
    double count = 0;

    void add(std::optional<double> value);
    nlohmann::json as_json() const;
  };
  struct Point {
    double second = 0;  // at which its span begins
    std::array<Mean, figures> means{};
  };

  void halve();

  std::vector<Point> points_;
  double span_ = 0;  // seconds
};

}  // namespace moshpit
