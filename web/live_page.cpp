#include "web/live_page.hpp"

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <mutex>
#include <stop_token>
#include <thread>
#include <utility>

#include "base/typed_address.hpp"
#include "net/listen_address.hpp"
#include "system/own_process.hpp"
#include "web/http_server.hpp"
#include "web/metrics.hpp"
#include "web/run_view.hpp"
#include "web/web_files.hpp"

namespace moshpit {
namespace {

constexpr std::chrono::milliseconds least_pause(1000);
constexpr std::chrono::milliseconds pause_a_member(20);

// A look takes seconds at most, unless the peer's thread hangs. It is added to the pause.
constexpr std::chrono::minutes longest_look(1);

constexpr const char* loopback = "127.0.0.1";

Time now() { return Time(std::chrono::steady_clock::now().time_since_epoch()); }

// Where others find this machine, if the page is open at all of its addresses: where they reach the
// peer, or else an address of the machine. Its name may mean nothing to them.
std::string reachable_host(const std::string& host, const Peer& peer) {
  if (!is_wildcard(host)) return host;
  for (const std::string& text : peer.snapshot().addresses) {
    const auto address = Address::parse(text);
    const bool is_heard = host == "::" || !text.starts_with('[');  // 0.0.0.0 hears no IPv6
    if (is_heard && reach_of(address->host) != Reach::machine) return address->host;
  }
  const auto own = dialable_addresses(host, 0);
  return own.empty() ? host : own.front().host;
}

// A page of somebody else's may have given its own name the address of this machine, to read what
// is for this machine only.
bool is_meant_for_others(const std::string& host) {
  return host != loopback && host != "localhost" && host != "[::1]";
}

}  // namespace

class LivePage::Server {
 public:
  explicit Server(const Peer& peer) : peer_(peer), view_(peer.plan()) {}

  bool listen(const Address& address) {
    const bool is_for_this_machine =
        address.host == loopback || address.host == "localhost" || address.host == "::1";
    const auto pause = look();
    http_ = HttpServer::open(address, [this, is_for_this_machine](const HttpRequest& request) {
      const bool is_refused = is_for_this_machine && is_meant_for_others(request.host);
      return is_refused ? HttpResponse{.status = 403} : respond(request.path);
    });
    if (!http_) return false;
    url_ = "http://" + Address{reachable_host(address.host, peer_), http_->port()}.text() + "/";
    looks_ =
        std::jthread([this, pause](const std::stop_token& stop) { go_on_looking(pause, stop); });
    return true;
  }

  bool is_a_copy() const { return process_ != process_id(); }
  const std::string& url() const { return url_; }
  std::string end_of_run() {
    const std::lock_guard lock(mutex_);
    return end_;
  }

 private:
  HttpResponse respond(const std::string& path) {
    for (const WebFile& file : web_files()) {
      if (file.path == path) return {200, std::string(file.type), std::string(file.text)};
    }
    const std::lock_guard lock(mutex_);
    if (path == "/run.json") return {200, "application/json", run_};
    if (path == "/metrics") return {200, metrics_type, metrics_};
    if (path != "/healthz") return {.status = 404};
    const std::string problem = health_problem();
    return {.status = problem.empty() ? 200 : 503,
            .body = (problem.empty() ? "ok" : problem) + "\n"};
  }

  // Requires: mutex_ is held.
  std::string health_problem() const {
    if (peer_.has_left()) return "this peer has left the run";
    return now() > look_overdue_ ? "this peer does not respond" : standstill_;
  }

  // Returns when it is time for the next one: members of a large run tell less often how far they
  // are, and those who hold what all of them tell have to hand it out each time.
  std::chrono::milliseconds look() {
    const auto members = peer_.members();
    const auto helpers = peer_.helpers();
    view_.look(members, peer_.snapshot().grid, peer_.newest_step(), now(), helpers,
               peer_.owner_status());
    std::string run =
        view_.as_json().dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
    std::string metrics = view_.as_metrics();
    const auto pause = std::max(least_pause, pause_a_member * static_cast<int>(members.size()));
    const std::lock_guard lock(mutex_);
    run_ = std::move(run);
    metrics_ = std::move(metrics);
    standstill_ = view_.standstill();
    look_overdue_ = now() + pause + longest_look;
    end_ = view_.end();
    return pause;
  }

  void go_on_looking(std::chrono::milliseconds pause, const std::stop_token& stop) {
    std::mutex mutex;
    std::condition_variable_any waits;
    std::unique_lock lock(mutex);
    const auto is_over = [&] { return stop.stop_requested(); };
    while (!waits.wait_for(lock, stop, pause, is_over)) pause = look();
  }

  const Peer& peer_;
  RunView view_;  // of the thread that looks
  std::string url_;
  std::mutex mutex_;
  std::string run_;  // as JSON, for those who ask
  std::string metrics_;
  std::string standstill_;
  Time look_overdue_{};
  std::string end_;
  int process_ = process_id();
  std::unique_ptr<HttpServer> http_;
  std::jthread looks_;
};

Result<LivePage> LivePage::open(const Peer& peer, const std::string& address) {
  const auto typed = typed_address(address);
  if (!typed) return typed.error();
  const Address parsed = typed->completed(loopback, 0);
  auto server = std::make_unique<Server>(peer);
  if (server->listen(parsed)) return LivePage(std::move(server));
  return Error(ErrorCode::address_in_use, "Cannot serve the live page at " + parsed.text() +
                                              ". Pass --page a free port (0 picks one) and, if you "
                                              "give a host, an address of this machine.");
}

LivePage::LivePage(std::unique_ptr<Server> server) : server_(std::move(server)) {}
LivePage::LivePage(LivePage&&) noexcept = default;
LivePage& LivePage::operator=(LivePage&&) noexcept = default;
// A forked child has none of the server's threads, and could not join them.
LivePage::~LivePage() {
  if (server_ && server_->is_a_copy()) static_cast<void>(server_.release());
}

const std::string& LivePage::url() const { return server_->url(); }
std::string LivePage::end_of_run() const { return server_->end_of_run(); }

}  // namespace moshpit
