// Package differential sends the same generated input to a lockd node and to the redis-server in
// PATH, and checks one rule: the reply and the keys afterwards equal Redis's, or the request fails
// with LOCKD, changes nothing, and is logged.
//
//	go test -tags external ./test/external/differential -v -timeout 0 -inputs 100000
//
// A failure prints the input, both results, and the -seed that repeats the run.
package differential
