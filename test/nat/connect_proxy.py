"""An HTTP proxy for the tests, which wants the login me:secret.  connect_proxy.py HOST PORT"""

import base64
import http.server
import select
import socket
import sys

LOGIN = "Basic " + base64.b64encode(b"me:secret").decode()


class Proxy(http.server.BaseHTTPRequestHandler):
    def do_CONNECT(self):
        if self.headers["Proxy-Authorization"] != LOGIN:
            self.send_error(407)
            return
        with socket.create_connection(tuple(self.path.rsplit(":", 1)), 5) as target:
            self.send_response_only(100)
            self.end_headers()
            self.send_response(200)
            self.end_headers()
            other = {self.connection: target, target: self.connection}
            while True:
                for source in select.select(other, [], [])[0]:
                    if not (data := source.recv(65536)):
                        return
                    other[source].sendall(data)


server = http.server.ThreadingHTTPServer((sys.argv[1], int(sys.argv[2])), Proxy)
print("listening", flush=True)
server.serve_forever()
