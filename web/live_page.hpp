// LivePage: a run as it goes, for a browser, Prometheus and health probes. One thread looks at the
// run once a second, another answers: with the files of this folder, and what RunView has seen.
#pragma once

#include <memory>
#include <string>

#include "moshpit/peer.hpp"
#include "moshpit/result.hpp"

namespace moshpit {

class LivePage {
 public:
  // `address`: [HOST:]PORT. Without a host only this machine sees it; port 0: any free one. The
  // peer outlives the page. Errors: address_in_use, invalid_argument.
  static Result<LivePage> open(const Peer& peer, const std::string& address);

  LivePage(LivePage&&) noexcept;
  LivePage& operator=(LivePage&&) noexcept;
  ~LivePage();  // waits for a look under way; in a forked child it does nothing

  const std::string& url() const;
  // As the page tells it: RunView::end().
  std::string end_of_run() const;

 private:
  class Server;
  explicit LivePage(std::unique_ptr<Server> server);
  std::unique_ptr<Server> server_;
};

}  // namespace moshpit
