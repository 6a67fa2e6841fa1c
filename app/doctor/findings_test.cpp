#include "app/doctor/findings.hpp"

#include <gtest/gtest.h>
#include <system_error>

#include "net/handshake.hpp"

namespace moshpit {
namespace {

const Address there{"192.0.2.7", 4000};
const Address here{"192.0.2.8", 4000};

// A machine that can be dialled, and one trainer that answers.
Checkup healthy() {
  RunPlan plan;
  plan.mode = TrainingMode::collective;
  plan.elements = plan.changes = 1'000'000;
  const ExaminedPeer trainer{.contact = {PeerId{}, {there}}, .reached = true};
  return {.memory = 1'000'000'000,
          .interfaces = {here},
          .listening = {here},
          .run = Examination{
              .addresses = {{there}}, .plan = plan, .peers = {trainer}, .dial_backs = {here}}};
}

Examination& run_of(Checkup& checkup) { return checkup.run.value(); }

// The warnings and errors, as in "error invite refused, ". Each must have a fix.
std::string problems(const Checkup& checkup) {
  const std::vector<Finding> findings = findings_of(checkup);
  std::string text;
  for (const Finding& finding : findings) {
    if (finding.severity == Severity::ok) continue;
    EXPECT_NE(finding.fix, "") << finding.message;
    text += finding.severity == Severity::error ? "error " : "warning ";
    text += finding.check + " " + finding.result + ", ";
  }
  EXPECT_EQ(can_train(findings), text.find("error") == std::string::npos);
  return text;
}

Error unreachable_for(ErrorCause why) { return {ErrorCode::unreachable, "No answer.", why}; }

TEST(Findings, NameWhyAnAddressDoesNotAnswer) {
  const std::vector<std::pair<std::string, Error>> failures{
      {"name", unreachable_for(ErrorCause::unknown_host)},
      {"refused", unreachable_for(ErrorCause::connection_refused)},
      {"filtered", unreachable_for(ErrorCause::connection_timeout)},
      {"no_route", unreachable_for(ErrorCause::no_route)},
      {"not_a_peer", unreachable_for(ErrorCause::not_a_peer)},
      {"wrong_secret", explain({RefusalReason::not_a_member}, there.text())},
      {"version", explain({RefusalReason::wrong_version, 11}, there.text())},
      {"failed", unreachable_for(ErrorCause::other)}};
  for (const auto& [result, error] : failures) {
    Checkup checkup = healthy();
    run_of(checkup).addresses.push_back({there, error});
    EXPECT_EQ(problems(checkup), "warning invite " + result + ", ");
    checkup.is_premade = true;
    EXPECT_EQ(can_train(findings_of(checkup)), result != "version");
    checkup.run = Examination{.addresses = {{there, error}}};
    EXPECT_EQ(problems(checkup), "error invite " + result + ", ");
  }
}

TEST(Findings, OnlyAPremadeInviteNeedsNoRun) {
  Checkup checkup = healthy();
  run_of(checkup).plan.reset();
  EXPECT_EQ(problems(checkup), "error run none, ");
  checkup.is_premade = true;
  EXPECT_EQ(problems(checkup), "");
  const Error itself = explain({RefusalReason::itself}, here.text());
  checkup.run = Examination{.addresses = {{here, itself}}};
  EXPECT_EQ(problems(checkup), "");
  checkup.run = Examination{.addresses = {{{"localhost", 4000}, itself}}};
  EXPECT_EQ(problems(checkup), "warning invite loopback, ");
}

TEST(Findings, AMachineThatCannotBeDialledNeedsAReachableTrainerOrAHelper) {
  Checkup checkup = healthy();
  Examination& run = run_of(checkup);
  run.dial_backs = {here, std::nullopt};
  EXPECT_EQ(problems(checkup), "warning inbound partly_reachable, ");
  run.dial_backs = {std::nullopt};
  EXPECT_EQ(problems(checkup), "warning inbound outbound_only, ");
  run.peers[0].kind = PeerKind::observer;
  run.peers.push_back({.contact = {PeerId{}, {there}}, .reached = false});
  EXPECT_EQ(problems(checkup), "error inbound no_host, warning peer unreachable, ");
  run.peers.pop_back();
  run.peers[0].kind = PeerKind::helper;
  checkup.outbound_only = true;
  EXPECT_EQ(problems(checkup), "");
}

TEST(Findings, AWatchOnlyInviteLeavesIncomingConnectionsUntested) {
  Checkup checkup = healthy();
  run_of(checkup).dial_backs.clear();
  EXPECT_EQ(problems(checkup), "warning inbound untested, ");
  checkup.is_watch_only = true;
  EXPECT_EQ(problems(checkup), "");
}

// The plan needs three copies of 4 MB.
TEST(Findings, CompareTheMemoryWithThePlan) {
  Checkup checkup = healthy();
  checkup.memory = 48'000'000;
  EXPECT_EQ(problems(checkup), "");
  checkup.memory = 12'000'000;
  EXPECT_EQ(problems(checkup), "warning memory tight, ");
  checkup.memory = 11'999'999;
  EXPECT_EQ(problems(checkup), "error memory too_little, ");
}

TEST(Findings, CoverTheMachineAloneWithoutAnInvite) {
  Checkup checkup{.memory = 1'000'000'000, .interfaces = {{"10.0.0.5", 0}}};
  EXPECT_EQ(problems(checkup), "");
  checkup.interfaces = {{"::1", 0}};
  checkup.cannot_start = Error(ErrorCode::address_in_use, "The port is taken.");
  EXPECT_EQ(problems(checkup), "warning network loopback, error listen in_use, ");
}

}  // namespace
}  // namespace moshpit
