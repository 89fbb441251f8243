// Package redisclients runs unmodified Redis lock clients against redis-server and a lockd cluster,
// and compares what their callers see. Install the clients and run the tests with:
//
//	.ci/deps clients
//	go test -tags external -timeout 0 ./test/external/redisclients -run TestClients
//
// Each client has a program that uses it as its README shows. To add one, write the program, add a
// row to a table (go_test.go, python_test.go, php_test.go, npm_test.go), and run the test with
// -update, which records redis-server's results in testdata. Install the library in .ci/deps, and
// run TestTable with -update to list it in testdata/clients.md.
//
// HOST and PORT are the server's address, and the third argument selects the action:
//
//	PROGRAM HOST PORT answers KEY       Acquires, extends, loses and releases KEY, and
//	                                    prints a deterministic line for each step.
//	PROGRAM HOST PORT count KEY FILE N  Increments the number in FILE N times under the
//	                                    lock KEY, sleeping for 1 ms between read and
//	                                    write. Prints done=N errors=E.
//	PROGRAM HOST PORT acquire KEY FILE  While FILE exists, acquires (with a 5 minute TTL)
//	                                    and releases KEY-0, KEY-1 and so on, 10 ms apart.
//	                                    Prints acquired=A refused=R errors=E.
//
// In count and acquire, an error is a step for which the library returned one. Up to five distinct
// errors are printed to stderr.
//
// The failover programs use Redis clients that know all of a cluster's nodes, while
// TestFailover kills leaders:
//
//	PROGRAM CLIENT HOST:PORT,... KEY    Until killed, sets a random key from KEY-0 to KEY-31
//	                                    for 30 seconds if it is free, and releases it after
//	                                    5 ms with a compare-and-delete script.
//
// Each attempt prints a line: the times of the request, the grant, the release and its reply (in
// Unix milliseconds), the key, and then the reply to the release, "taken", or an error.
package redisclients
