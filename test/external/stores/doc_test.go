//go:build external

// Package stores tests the backends and the mirror on servers as people run them: with TLS, client
// certificates and passwords, for longer than a credential lasts.
//
//   - TestContract runs package backendtest.
//   - TestKvrocksIsRefused runs a store whose commands differ from Redis's.
//   - TestIdle counts what holders and waiters cause while they do nothing.
//   - TestMaintenance expires credentials, replaces the CA and restarts the servers under them.
//
// They need redis-server, valkey-server and kvrocks in PATH, and etcd from `.ci/deps etcd`.
// TestIdle needs no Valkey or Kvrocks. The last two mostly wait, so pass -parallel=16.
// `.ci/nightly interop` runs them all.
package stores
