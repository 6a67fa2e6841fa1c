#include "web/run_view.hpp"

#include <chrono>
#include <gtest/gtest.h>

namespace moshpit {
namespace {

using namespace std::chrono_literals;

PeerId peer(int number) {
  PeerId id;
  id.bytes[0] = static_cast<std::byte>(number);
  return id;
}

class RunViewTest : public ::testing::Test {
 protected:
  static RunPlan plan() {
    RunPlan plan;
    plan.model = "digits";
    plan.steps = 100;
    return plan;
  }

  // A second passes, in which each member makes ten local steps.
  void work(int times = 1) {
    for (int i = 0; i < times; ++i) {
      for (MemberStatus& member : members) {
        if (member.id != stands_still) member.local_steps += 10;
      }
      now += 1s;
      view.look(members, Grid::parse("2x2").value(), newest_step, now, {}, owner);
    }
  }

  void join(int number) {
    MemberStatus member;
    member.id = peer(number);
    member.place = "(0,*)";
    member.loss = number;
    members.push_back(member);
  }

  nlohmann::json member(int number) {
    const auto run = view.as_json();
    for (const auto& one : run.at("members")) {
      if (one.at("peer") == peer(number).text()) return one;
    }
    return nullptr;
  }

  std::vector<std::string> events() {
    std::vector<std::string> kinds;
    const auto run = view.as_json();
    for (const auto& event : run.at("events")) {
      kinds.push_back(event.at("kind").get<std::string>() + " " +
                      event.at("peer").get<std::string>().substr(0, 2));
    }
    return kinds;
  }

  RunView view{plan()};
  std::vector<MemberStatus> members;
  PeerId stands_still;
  OwnerStatus owner;
  std::uint64_t newest_step = 0;
  Time now{};
};

using Events = std::vector<std::string>;

TEST_F(RunViewTest, says_how_fast_everybody_is_and_how_long_the_run_lasts) {
  join(1);
  for (std::uint64_t step = 0; step < 10; ++step) {
    members[0].step = 2 * step;
    work();
  }
  EXPECT_NEAR(member(1).at("local_steps_per_second"), 10, 1e-9);
  const auto run = view.as_json();
  EXPECT_EQ(run.at("step"), 18);
  EXPECT_NEAR(run.at("seconds_left"), 41, 1e-9);
  EXPECT_EQ(events(), Events());  // who was there before came unseen
}

TEST_F(RunViewTest, follows_the_furthest_member_of_an_auto_run) {
  EXPECT_TRUE(view.as_json().at("auto").is_null());
  RunPlan automatic = plan();
  automatic.mode = TrainingMode::automatic;
  automatic.fragments = 4;
  automatic.steps = 4001;
  view = RunView(automatic);
  for (const int number : {1, 2, 3}) join(number);
  for (MemberStatus& one : members) one.health.cadence = Cadence();
  members[1].health.cadence = Cadence{500ms, 125ms, Codec::int2, CadenceLimit::latency, 10'000'000};
  for (int second = 0; second < 10; ++second) {
    members[1].step += 1;
    members[1].health.position += 10;
    work();
  }
  const nlohmann::json expected{{"optimizer_step", 100},
                                {"optimizer_steps", 1000},
                                {"period", 4},
                                {"period_seconds", 0.5},
                                {"codec", "int2"},
                                {"limited_by", "latency"},
                                {"gigabytes_per_hour", 36},
                                {"sentence",
                                 "Averaging every 4.0 steps (0.50 s) in int2, limited by the "
                                 "latency. Each machine sends up to 36 GB an hour."}};
  EXPECT_EQ(view.as_json().at("auto"), expected);
  EXPECT_NEAR(view.as_json().at("seconds_left"), 90, 0.1);
}

TEST_F(RunViewTest, tells_who_came_and_who_left) {
  join(1);
  work();
  join(2);
  work();
  EXPECT_EQ(events(), Events{"came 02"});
  const auto both = members;
  members.pop_back();
  work();
  EXPECT_FALSE(member(2).is_null()) << "a record may be missing once";
  members = both;
  work();
  members.pop_back();
  work(2);
  EXPECT_TRUE(member(2).is_null());
  EXPECT_EQ(events(), (Events{"came 02", "gone 02"}));
}

TEST_F(RunViewTest, tells_once_who_was_lost_and_when_it_goes_on) {
  for (int i = 1; i <= 3; ++i) join(i);
  members[0].lost.push_back({peer(3), 1, LossReason::silent});  // before anybody looked
  work(3);
  stands_still = peer(3);
  members[0].lost.push_back({peer(3), 7, LossReason::disconnected});
  work();
  members[1].lost.push_back({peer(3), 7, LossReason::disconnected});
  work(10);
  EXPECT_EQ(events(), Events{"lost 03"});
  EXPECT_EQ(member(3).at("state"), "lost");
  stands_still = PeerId();
  work();
  EXPECT_EQ(events(), (Events{"lost 03", "back 03"}));
  EXPECT_EQ(member(3).at("state"), "trains");
}

TEST_F(RunViewTest, waits_longer_for_whoever_is_slow) {
  join(1);
  join(2);
  work(3);
  stands_still = peer(2);
  work(5);
  EXPECT_EQ(member(2).at("state"), "trains");
  work(2);
  EXPECT_EQ(member(2).at("state"), "quiet");
  EXPECT_EQ(events(), Events{"quiet 02"});
  for (int i = 0; i < 5; ++i) {  // a step in twenty seconds from now on
    members[1].local_steps += 1;
    work(20);
  }
  EXPECT_EQ(member(2).at("state"), "trains");
}

TEST_F(RunViewTest, takes_nobody_for_silent_who_has_not_begun) {
  join(1);
  join(2);
  stands_still = peer(2);  // waits for others, or downloads
  work(60);
  EXPECT_EQ(member(2).at("state"), "begins");
  EXPECT_EQ(events(), Events());
}

TEST_F(RunViewTest, tells_nothing_old_when_a_member_is_heard_of_again) {
  for (int i = 1; i <= 3; ++i) join(i);
  members[0].lost.push_back({peer(3), 7, LossReason::silent});
  work();
  const auto all = members;
  members.erase(members.begin());
  work(3);
  members = all;
  work(3);
  EXPECT_EQ(events(), (Events{"gone 01", "came 01"}));
}

TEST_F(RunViewTest, says_what_became_of_the_run_when_everybody_has_gone) {
  work(3);
  EXPECT_EQ(view.end(), "") << "nobody has come yet";
  join(1);
  for (int i = 0; i < 5; ++i) {
    members[0].step += 10;
    work();
  }
  EXPECT_FALSE(view.as_json().at("seconds_left").is_null());
  const auto all = members;
  members.clear();
  work(2);
  EXPECT_TRUE(view.as_json().at("seconds_left").is_null());
  EXPECT_EQ(view.as_json().at("end"), "nobody answers any more");
  members = all;
  work();
  EXPECT_EQ(view.end(), "");
  members.clear();
  newest_step = plan().steps;  // which the last one told nobody but its neighbours
  work(2);
  EXPECT_EQ(view.end(), "the run is finished");
}

TEST_F(RunViewTest, does_not_count_down_to_the_end_while_nobody_works) {
  join(1);
  for (int i = 0; i < 5; ++i) {
    members[0].step += 10;
    work();
  }
  stands_still = peer(1);
  work(10);
  EXPECT_EQ(member(1).at("state"), "quiet");
  EXPECT_TRUE(view.as_json().at("seconds_left").is_null());
}

TEST_F(RunViewTest, counts_anew_when_a_peer_has_begun_anew) {
  join(1);
  work(20);
  members[0].local_steps = 0;
  work(5);
  EXPECT_NEAR(member(1).at("local_steps_per_second"), 10, 1e-9);
}

TEST_F(RunViewTest, keeps_a_bounded_curve_of_the_whole_run) {
  join(1);
  join(3);
  work(5000);
  const auto run = view.as_json();
  const auto& moments = run.at("moments");
  EXPECT_GT(moments.size(), 250);
  EXPECT_LE(moments.size(), 600);
  EXPECT_EQ(moments.front().at(0), 0);
  EXPECT_GT(moments.back().at(0), 4950);
  EXPECT_EQ(moments.back().at(1), 2);
  EXPECT_EQ(moments.back().at(2), 1);
  EXPECT_EQ(moments.back().at(3), 2);
  EXPECT_EQ(moments.back().at(4), 3);
}

TEST_F(RunViewTest, passes_over_losses_that_are_no_number) {
  join(1);
  members[0].loss = std::nan("");
  work(3);
  EXPECT_TRUE(view.as_json().at("moments").empty());
  EXPECT_EQ(member(1).at("loss").dump(), "null");
}

TEST_F(RunViewTest, APauseIsHealthyAndIsMarked) {
  join(1);
  work(5);
  stands_still = peer(1);
  owner = {.is_paused = true, .order = 1, .latest_order = "The owner paused the run"};
  work(700);
  EXPECT_EQ(view.standstill(), "");
  EXPECT_EQ(view.as_json().at("state"), "paused");
  EXPECT_EQ(member(1).at("activity"), "paused");
  owner = {.order = 2, .latest_order = "The owner continued the run"};
  work();
  EXPECT_EQ(view.standstill(), "");
  const auto events = view.as_json().at("events");
  ASSERT_EQ(events.size(), 2);
  EXPECT_EQ(events[0].at("sentence"), "The owner paused the run");
  EXPECT_EQ(events[1].at("kind"), "order");
}

TEST_F(RunViewTest, AMembersTotalHasTheMachinesThatLeftOrRestarted) {
  for (const int number : {1, 2, 3}) {
    join(number);
    members.back().health.member = number < 3 ? "alice" : "bob";
    members.back().health.merged_samples = 100.0 * number;
  }
  work();
  members.erase(members.begin());
  members[1].health.merged_samples = 20;
  work(3);
  EXPECT_EQ(view.as_json().at("contributors"),
            (nlohmann::json{
                {{"name", "bob"}, {"machines", 1}, {"samples", 320}, {"share", 320.0 / 620}},
                {{"name", "alice"}, {"machines", 1}, {"samples", 300}, {"share", 300.0 / 620}}}));
}

TEST_F(RunViewTest, TheHistoryOfALongRunKeepsMeansOverAllOfIt) {
  join(1);
  for (int second = 0; second < 3000; ++second) {
    members[0].health.sent_bytes_per_second = second % 2 * 200;
    work();
  }
  const auto history = view.as_json().at("history");
  EXPECT_LE(history.at("second").size(), 600);
  EXPECT_EQ(history.at("second").front(), 0);
  EXPECT_GT(history.at("second").back(), 2980);
  EXPECT_EQ(history.at("bytes_per_second").front(), 100);
  EXPECT_EQ(history.at("samples_per_second").front(), nullptr);
}

TEST_F(RunViewTest, IsUnhealthyOnlyWhileAnUnfinishedRunStandsStill) {
  work(700);
  EXPECT_EQ(view.standstill(), "") << "nobody has come yet";
  join(1);
  stands_still = peer(1);
  work(590);
  EXPECT_EQ(view.standstill(), "");
  work(20);
  EXPECT_EQ(view.standstill(), "no peer has made a step for 10 minutes");
  members.clear();
  work(2);
  EXPECT_EQ(view.standstill(), "nobody answers any more");
  newest_step = 100;
  work();
  EXPECT_EQ(view.standstill(), "");
}

}  // namespace
}  // namespace moshpit
