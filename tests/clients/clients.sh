#!/usr/bin/env bash
# Sends common requests without Quorate's own client: with the standard libraries of Python and Node.js, directly to
# three nodes and through nginx with its default settings for upstreams. Installs nginx, Python and Node.js from the packages of the system
# if they are missing.
#
#   tests/clients/clients.sh
#
#   QUORATE_BIN  a built binary to run instead of building one
set -euo pipefail
# shellcheck source=tests/lib/testbed.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib/testbed.sh"
help_if_asked "$@"
watch_itself 30 "$@"

need nginx-light python3 nodejs
PATH=$PATH:/usr/sbin
prepare_nodes 200
tolerate_load
PROXY_PORT=$((PORT + 50))
WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-clients.XXXXXX")
PROXY=

cluster() { QUORATE_DIR="$WORK/cluster" "$ROOT/scripts/cluster.sh" "$@"; }

cleanup() {
  [[ -z $PROXY ]] || kill "$PROXY" 2>/dev/null || true
  cluster wipe >/dev/null 2>&1 || true
  rm --recursive --force "$WORK"
}
trap cleanup EXIT

url() { printf 'http://127.0.0.1:%d' "$1"; }
answers() { curl --silent --fail --max-time 2 --output /dev/null "$(url "$1")/readyz"; }

# Three nodes behind one address. Answers are compressed, as many installations have it.
cat >"$WORK/nginx.conf" <<NGINX
daemon off;
pid $WORK/nginx.pid;
error_log $WORK/nginx.log;
events {}
http {
  access_log off;
  client_body_temp_path $WORK/body;
  proxy_temp_path $WORK/proxy;
  fastcgi_temp_path $WORK/fastcgi;
  uwsgi_temp_path $WORK/uwsgi;
  scgi_temp_path $WORK/scgi;
  gzip on;
  gzip_min_length 1;
  gzip_proxied any;
  gzip_types *;
  upstream quorate {
    server 127.0.0.1:$((PORT + 1));
    server 127.0.0.1:$((PORT + 2));
    server 127.0.0.1:$((PORT + 3));
  }
  server {
    listen 127.0.0.1:$PROXY_PORT;
    location / { proxy_pass http://quorate; }
  }
}
NGINX

cluster up
# The compiled-in path of the first log may belong to another user.
nginx -e "$WORK/nginx.log" -c "$WORK/nginx.conf" &
PROXY=$!
wait_until "$PATIENCE" answers "$PROXY_PORT" || die "nginx does not answer: $(cat "$WORK/nginx.log")"

nodes=("$(url $((PORT + 1)))" "$(url $((PORT + 2)))" "$(url $((PORT + 3)))")
for language in python3:py node:mjs; do
  program=${language%:*} file=$ROOT/tests/clients/tour.${language#*:}
  "$program" "$file" "$program-direct" "${nodes[@]}" || die "$program: a request to the nodes failed"
  say "$program: all requests to the nodes did what the tour says"
  "$program" "$file" "$program-proxy" "$(url "$PROXY_PORT")" || die "$program: a request through nginx failed"
  say "$program: all requests through nginx did what the tour says"
done
