#!/usr/bin/env bash
# Go 1.26.8: a map whose number of entries never changes keeps doubling, if its keys are always new.
#
# The program adds one entry and deletes the oldest, as a table with a TTL does. The map's memory
# doubles after a few turnovers of its keys, and again after some dozens. Each step takes much longer
# than the one before. A new map with the same entries has the first size again.
#
# Why it matters: sessions, nonces and tombstones are such keys. A lock server's heap rises in steps
# long after its tables have filled, which a soak test can mistake for a leak.
#
# Observed, with 26,000 entries:
#
#   after 128 turnovers: 26000 entries, 4 times the memory
#   a new map of them: 26000 entries, 1 times the memory
#
# Needs Go. Exits with 0 if the behavior reproduces.
set -euo pipefail
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
cat >main.go <<'GO'
package main

import (
	"fmt"
	"maps"
	"runtime"
)

const entries = 26000

type nonce struct{ session, high, low uint64 }

func heap() float64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return float64(stats.HeapAlloc)
}

func main() {
	empty := heap()
	table := map[nonce]int{}
	for i := range uint64(entries) {
		table[nonce{low: i}] = 1
	}
	first := heap() - empty
	report := func(when string) {
		ratio := (heap() - empty) / first
		fmt.Printf("%s: %d entries, %.0f times the memory\n", when, len(table), ratio)
	}

	for i := range uint64(128 * entries) {
		delete(table, nonce{low: i})
		table[nonce{low: i + entries}] = 1
	}
	report("after 128 turnovers")
	table = maps.Collect(maps.All(table))
	report("a new map of them")
}
GO
out=$(GOTOOLCHAIN=go1.26.8 go run main.go)
echo "$out"
[[ $out = "after 128 turnovers: 26000 entries, 4 times the memory
a new map of them: 26000 entries, 1 times the memory" ]]
