// TcpListener: takes in connections, lets them prove a key, and hands out the links.
//
// Private to net/, as tls_stream.hpp is. One thread: the loop's.
#pragma once

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <memory>
#include <vector>

#include "base/address.hpp"
#include "loop/mailbox.hpp"
#include "loop/task_group.hpp"
#include "net/handshake_gate.hpp"
#include "net/tcp_link.hpp"
#include "net/tls_stream.hpp"
#include "net/transport.hpp"

namespace moshpit {

// A socket that listens. Errors: address_in_use, invalid_argument, io.
Result<asio::ip::tcp::acceptor> listen_at(asio::io_context& context, const Address& address);

class TcpListener {
 public:
  TcpListener(Loop& loop, LinkTerms terms, asio::ip::tcp::acceptor acceptor);
  ~TcpListener();

  // Frees the port. Links that are open stay so.
  void stop();
  std::uint16_t port() const { return port_; }
  Task<std::unique_ptr<Link>> accept() { return links_.receive(); }

 private:
  // A connection that has proven nothing yet.
  struct Guest {
    Guest(TcpListener& host, asio::ip::address from, TlsStream connected)
        : listener(host), address(from), stream(std::move(connected)) {
      listener.guests_.push_back(this);
    }
    Guest(const Guest&) = delete;
    Guest& operator=(const Guest&) = delete;
    ~Guest() { std::erase(listener.guests_, this); }

    TcpListener& listener;
    asio::ip::address address;
    TlsStream stream;
    bool has_pass = false;
  };

  Task<> accept_loop();
  bool take_connection();
  void welcome(asio::ip::tcp::socket socket);
  void turn_one_out();
  Task<> admit(asio::ip::tcp::socket socket);
  void guard(Guest& guest);
  void hand_out(TlsStream stream);

  Loop& loop_;
  LinkTerms terms_;
  asio::ip::tcp::acceptor acceptor_;
  std::uint16_t port_;
  Mailbox<std::unique_ptr<Link>> links_;
  std::vector<Guest*> guests_;  // the oldest first
  HandshakeGate gate_;
  TaskGroup accepting_;
  TaskGroup admissions_;
};

}  // namespace moshpit
