#!/bin/sh
# Runs Holdfast and the service, and registers the service. Ctrl-C ends both.
set -eu
cd "$(dirname "$0")"
export SERVICE_PORT="${SERVICE_PORT:-9080}"
main=127.0.0.1:${MAIN_PORT:-7070}
clients=127.0.0.1:${CLIENTS_PORT:-8080}
: "${1:?want the command of the service: see README.md}"

holdfast serve --data holdfast-data --listen "$main" --services "$clients" &
server=$!
"$@" &
service=$!
trap 'kill "$server" "$service" 2>/dev/null || true; wait' EXIT
trap 'exit 130' HUP INT TERM

# --force accepts changed handlers. In production, register each version at an address of its own.
registered=false
while sleep 1 && kill -0 "$server" 2>/dev/null && kill -0 "$service" 2>/dev/null; do
	if ! $registered && holdfast service register "http://127.0.0.1:$SERVICE_PORT" --force --server "$main"; then
		registered=true
		echo "NAME is ready at http://$clients"
	fi
done
exit 1
