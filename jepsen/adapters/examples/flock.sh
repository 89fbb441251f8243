#!/usr/bin/env bash
# flock(1) on a file. The kernel releases the lock when its holder exits, so it has no TTL.
#
#     lockd-jepsen adapter 'bash flock.sh'

describe() {
  jq -nc --arg version "$(flock --version)" '{service: {
    name: "flock", version: $version, settings: "An exclusive lock on one file, without a TTL.",
    advice: "https://man7.org/linux/man-pages/man2/flock.2.html"}}'
}

connect() {
  exec {file}>>"$DATA/lock"
  echo '{"ok":true}'
}

acquire() {
  if flock --wait "$wait" --conflict-exit-code 75 "$file"; then
    echo '{"ok":true}'
  elif (($? == 75)); then
    echo '{"ok":false}'
  else
    echo '{"error":"unavailable"}'
  fi
}

check() { echo '{"ok":true}'; } # this lock cannot be lost

release() {
  flock --unlock "$file"
  echo '{"ok":true}'
}

# One jq turns requests into words, and another adds each request's id to its response.
jq --unbuffered -r '"\(.id) \(.op) \((.wait_ms // 0) / 1000)"' |
  while read -r id op wait; do
    printf '[%s,' "$id"
    "$op"
    echo ']'
  done |
  jq --unbuffered -c '{id: .[0]} + .[1]'
