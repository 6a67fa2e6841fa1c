#include "app/web/live_page.hpp"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <httplib.h>
#include <mutex>
#include <stop_token>
#include <sys/socket.h>
#include <thread>
#include <utility>

#include "app/web/run_view.hpp"
#include "app/web/web_files.hpp"
#include "base/address.hpp"
#include "net/listen_address.hpp"

namespace moshpit {
namespace {

constexpr std::chrono::milliseconds least_pause(1000);
constexpr std::chrono::milliseconds pause_a_member(20);
// A browser asks once a second, and for the few files of the page at first.
constexpr std::size_t answering_threads = 2;

constexpr const char* loopback = "127.0.0.1";

Time now() { return Time(std::chrono::steady_clock::now().time_since_epoch()); }

Result<Address> address_from(const std::string& text) {
  const bool has_host = text.find(':') != std::string::npos;
  return Address::parse(has_host ? text : std::string(loopback) + ":" + text);
}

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

// The name by which a browser was led here, without the port.
std::string host_asked_for(const httplib::Request& request) {
  const std::string host = request.get_header_value("Host");
  const auto port = host.rfind(':');
  return host.ends_with(']') || port == std::string::npos ? host : host.substr(0, port);
}

// A page of somebody else's may have given its own name the address of this machine, to read what
// is for this machine only.
bool is_meant_for_others(const httplib::Request& request) {
  const std::string host = host_asked_for(request);
  return host != loopback && host != "localhost" && host != "[::1]";
}

}  // namespace

class LivePage::Server {
 public:
  Server(const Peer& peer, const Address& address) : peer_(peer), view_(peer.plan()) {
    http_.new_task_queue = [] { return new httplib::ThreadPool(answering_threads); };
    // Or a browser that asks nothing more would keep a thread for seconds.
    http_.set_keep_alive_max_count(1);
    // Not to share the port with another page, as the library would.
    http_.set_socket_options([](int socket) {
      const int yes = 1;
      setsockopt(socket, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
    });
    http_.set_default_headers(
        {{"Content-Security-Policy", "default-src 'self'"}, {"Cache-Control", "no-store"}});
    const bool is_for_this_machine =
        address.host == loopback || address.host == "localhost" || address.host == "::1";
    http_.set_pre_routing_handler([=](const auto& request, auto& response) {
      const bool is_read = request.method == "GET" || request.method == "HEAD";
      const bool is_refused = is_for_this_machine && is_meant_for_others(request);
      if (is_read && !is_refused) return httplib::Server::HandlerResponse::Unhandled;
      response.status = is_refused ? 403 : 405;
      return httplib::Server::HandlerResponse::Handled;  // before whatever comes with it is read
    });
    for (const WebFile& file : web_files()) {
      http_.Get(std::string(file.path), [&file](const auto&, auto& response) {
        response.set_content(file.text.data(), file.text.size(), std::string(file.type));
      });
    }
    http_.Get("/run.json", [this](const auto&, auto& response) {
      const std::lock_guard lock(mutex_);
      response.set_content(run_, "application/json");
    });
  }

  ~Server() {
    // As long as it has not begun there is nothing to stop.
    while (answers_.joinable() && !has_ended_ && !http_.is_running()) std::this_thread::yield();
    http_.stop();
    if (answers_.joinable()) answers_.join();
  }

  bool listen(const Address& address) {
    const int port = address.port == 0 ? http_.bind_to_any_port(address.host)
                     : http_.bind_to_port(address.host, address.port) ? address.port
                                                                      : -1;
    if (port < 0) return false;
    url_ = "http://" +
           Address{reachable_host(address.host, peer_), static_cast<std::uint16_t>(port)}.text() +
           "/";
    const auto pause = look();
    answers_ = std::thread([this] {
      http_.listen_after_bind();
      has_ended_ = true;
    });
    looks_ =
        std::jthread([this, pause](const std::stop_token& stop) { go_on_looking(pause, stop); });
    return true;
  }

  const std::string& url() const { return url_; }
  std::string end_of_run() {
    const std::lock_guard lock(mutex_);
    return end_;
  }

 private:
  // Returns when it is time for the next one: members of a large run tell less often how far they
  // are, and those who hold what all of them tell have to hand it out each time.
  std::chrono::milliseconds look() {
    const auto members = peer_.members();
    view_.look(members, peer_.snapshot().grid, peer_.newest_step(), now());
    std::string run =
        view_.as_json().dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
    const std::lock_guard lock(mutex_);
    run_ = std::move(run);
    end_ = view_.end();
    return std::max(least_pause, pause_a_member * static_cast<int>(members.size()));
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
  httplib::Server http_;
  std::string url_;
  std::mutex mutex_;
  std::string run_;  // as JSON, for those who ask
  std::string end_;
  std::atomic<bool> has_ended_{false};
  std::thread answers_;
  std::jthread looks_;
};

Result<LivePage> LivePage::open(const Peer& peer, const std::string& address) {
  const auto parsed = address_from(address);
  if (!parsed) return parsed.error();
  auto server = std::make_unique<Server>(peer, *parsed);
  if (server->listen(*parsed)) return LivePage(std::move(server));
  return Error(ErrorCode::address_in_use, "Cannot serve the live page at " + parsed->text() +
                                              ". Pass --page a free port (0 picks one) and, if you "
                                              "give a host, an address of this machine.");
}

LivePage::LivePage(std::unique_ptr<Server> server) : server_(std::move(server)) {}
LivePage::LivePage(LivePage&&) noexcept = default;
LivePage& LivePage::operator=(LivePage&&) noexcept = default;
LivePage::~LivePage() = default;

const std::string& LivePage::url() const { return server_->url(); }
std::string LivePage::end_of_run() const { return server_->end_of_run(); }

}  // namespace moshpit
