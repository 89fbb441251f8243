//go:build external

// Package etcdclients runs unmodified etcd lock clients against etcd 3.4, etcd 3.7 and a lockd
// cluster. Install them and run the tests with:
//
//	.ci/deps clients
//	.ci/deps vault
//	go test -tags external -timeout 0 ./test/external/etcdclients
//
// TestAnswers sends the same edge cases to each server and compares the responses with
// testdata/answers.txt. To add a case, write a function, add it to the table in its file, and run
// the test with -update.
//
// TestFields compares every field of every supported method's response with etcd 3.7's, over gRPC
// and JSON. The function differences lists what may differ.
//
// TestClients has each client count under a lock while leaders are killed, take over a killed
// process's lock, and run an election. A client program's second argument selects its action.
// ADDRESSES is the HOST:PORT of every node, or of a load balancer for clients that accept only one.
//
//	PROGRAM ADDRESSES count NAME FILE N     Increments the number in FILE N times under the lock
//	                                        NAME, sleeping for 1 ms between read and write.
//	                                        Prints done=N errors=E.
//	PROGRAM ADDRESSES hold NAME TTL         Acquires NAME, prints it, and keeps holding it.
//	PROGRAM ADDRESSES elect NAME VALUE TTL  Campaigns, prints VALUE once it leads, and keeps
//	                                        leading.
//	PROGRAM ADDRESSES observe NAME          Prints the VALUE of each leader.
//
// Errors are those that the library returns to its caller. The program retries after each.
package etcdclients
