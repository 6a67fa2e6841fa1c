#include "net/proxy_dial.hpp"

#include <asio/write.hpp>
#include <string>
#include <tuple>
#include <utility>

#include "loop/waiting.hpp"
#include "net/tcp_dial.hpp"
#include "wire/proxy_reply.hpp"

namespace moshpit {
namespace {

using asio::ip::tcp;

Result<void> outcome_of_reply(const std::optional<ProxyReply>& reply) {
  if (!reply) return Error(ErrorCode::unreachable, "its answer is not HTTP");
  if (reply->has_connected()) return {};
  if (reply->status == 0) return Error(ErrorCode::unreachable, "it did not answer CONNECT");
  std::string text = "it answered CONNECT with status " + std::to_string(reply->status);
  if (reply->status == 407) text += ", so its URL needs the right USER:PASSWORD@";
  if (reply->status == 403) text += ", and may allow only port 443";
  return Error(ErrorCode::unreachable, text);
}

// A peer says nothing before the ClientHello, so no byte of its own is read here.
Task<Result<void>> ask_proxy(Loop& loop, tcp::socket& socket, std::string request, Time deadline) {
  std::error_code problem;
  std::ignore = socket.non_blocking(true, problem);
  asio::write(socket, asio::buffer(request), problem);  // a new socket has room for it
  Bytes received(ProxyReply::size_limit);
  std::size_t size = 0;
  std::optional<ProxyReply> reply = ProxyReply();
  while ((!problem || problem == asio::error::would_block) && reply && reply->status == 0) {
    Waiting<std::error_code> came(loop, deadline);
    socket.async_wait(tcp::socket::wait_read, Fulfilment(came));
    const auto in_time = co_await came;
    if (!in_time) break;
    size += socket.read_some(asio::buffer(&received[size], received.size() - size), problem);
    reply = decode_proxy_reply(ByteView(received).first(size));
  }
  co_return outcome_of_reply(reply);
}

}  // namespace

Task<Result<std::unique_ptr<Link>>> dial_by_proxy(LinkTerms terms, Proxy proxy, Address address,
                                                  std::optional<PeerId> expected, Time deadline) {
  if (!proxy.address()) co_return proxy.address().error();
  Loop& loop = terms.loop.loop();
  tcp::socket socket(terms.loop.context());
  const Address of_proxy = *proxy.address();
  const auto connected = co_await connect_socket(loop, socket, of_proxy, deadline);
  if (!connected) co_return connected.error();
  const std::string request = proxy.request_for(address);
  const auto granted = co_await ask_proxy(loop, socket, request, deadline);
  if (!granted) co_return granted.error();
  TlsStream stream(loop, std::move(socket), TlsSession(terms.tls, TlsRole::dialler, expected));
  const auto proven = co_await stream.shake_hands(deadline);
  if (!proven) co_return proven.error();
  stream.set_remote(address.text());
  std::unique_ptr<Link> link = std::make_unique<TcpLink>(std::move(stream), terms, Path::proxied);
  co_return link;
}

}  // namespace moshpit
