// Package interpreter runs Redis Lua scripts without Redis: redis.call invokes a function supplied
// by the caller.
//
// Only worker processes use it. It enforces no memory or time limits; the node kills a worker whose
// script exceeds them.
//
// # Exact, or refused
//
// A script computes what it would in Redis 7.0, or ends with a refusal that it cannot catch. The
// language is smaller than Redis's Lua 5.1: it has what lock scripts use. The comparison with a
// real server is in test/external/differential.
//
// gopher-lua parses, compiles and executes the script. Its version 1.1.2 differs from Lua in many
// places, which this package avoids in two ways:
//
//	rewrite.go     replaces the syntax that gopher-lua compiles wrongly, and turns the operators
//	               that it computes wrongly into calls of the functions in operators.go
//	libraries.go   lists the functions that scripts can call, none of which is gopher-lua's
//
// # Isolation
//
// Each run gets a fresh interpreter state with its own tables, functions and metatables, so a
// script cannot leave anything behind for the next one. Runs share only immutable data: compiled
// code, and the libraries' Go functions, which keep their state in the run's.
//
// Most scripts use three or four library functions, so a run creates each one on first use.
package interpreter
