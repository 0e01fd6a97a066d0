# shellcheck shell=bash
# What the scripts here share. Takes PROGRAM from their arguments, and ends the cluster when the script ends.
set -euo pipefail

here=$(cd "$(dirname "$0")" && pwd)
adapters=$here/adapters
root=$(cd "$here/../.." && pwd)
conclave=$(realpath "${1:-${CARGO_TARGET_DIR:-$root/target}/debug/conclave}")
shift || true
cache=${XDG_CACHE_HOME:-$HOME/.cache}/conclave-clients
dir=$(mktemp -d)
cluster=
export PYTHONDONTWRITEBYTECODE=1

trap 'end_cluster; rm -rf "$dir"' EXIT
trap 'exit 1' INT TERM

# install_python NAME FILE: the venv $cache/NAME gets the packages of FILE, unless it has them.
install_python() {
  if cmp -s "$2" "$cache/$1/installed"; then return; fi
  python3 -m venv --clear "$cache/$1"
  "$cache/$1/bin/pip" install --quiet --disable-pip-version-check --no-deps -r "$2"
  cp "$2" "$cache/$1/installed"
}

# Node.js looks for packages beside the script, so the adapters run from the cache.
install_npm() {
  mkdir -p "$cache/npm"
  cp "$adapters"/*.mjs "$adapters"/package*.json "$cache/npm"
  if cmp -s "$adapters/package-lock.json" "$cache/npm/node_modules/installed"; then return; fi
  (cd "$cache/npm" && npm ci --ignore-scripts --loglevel error > /dev/null)
  cp "$adapters/package-lock.json" "$cache/npm/node_modules/installed"
}

# Starts a new cluster in $dir/cluster. Its log is $dir/log.
start_cluster() {
  rm -rf "$dir/cluster"
  "$conclave" dev --limits --nodes 3 --port 0 --dir "$dir/cluster" > "$dir/log" 2>&1 &
  cluster=$!
  for _ in $(seq 600); do
    if [ -e "$dir/cluster/nodes.json" ]; then return; fi
    if ! kill -0 "$cluster" 2>/dev/null; then break; fi
    sleep 0.1
  done
  echo "the cluster did not start:" >&2
  cat "$dir/log" >&2
  exit 1
}

end_cluster() {
  if [ -n "$cluster" ]; then
    kill "$cluster" 2>/dev/null || true
    wait "$cluster" 2>/dev/null || true
    cluster=
  fi
}
