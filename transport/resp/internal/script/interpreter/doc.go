// Package interpreter runs Redis Lua scripts without Redis: redis.call invokes a function supplied
// by the caller.
//
// Only worker processes use it. It enforces no memory or time limits; the node kills a worker whose
// script exceeds them.
//
// # Isolation
//
// Each run gets a fresh interpreter state with its own tables, functions and metatables, so a
// script cannot leave anything behind for the next one. Runs share only immutable data: compiled
// code, and the libraries' Go functions, which keep their state in the run's.
//
// Creating a state with all libraries takes 90 us, so a run creates each library and function on
// first use. Most scripts use three, which takes 5 us.
package interpreter
