// Package runtimes runs the Python and JavaScript clients inside real servers, runtimes and build
// tools. Install those and run all rows, or some, with:
//
//	.ci/deps runtimes
//	go test -tags external -timeout 0 -parallel 4 ./test/external/runtimes
//	go test -tags external ./test/external/runtimes -run TestHosts/Gunicorn/gevent
//
// Every row is the same trial. Several processes of an application contend for one lock on a real
// cluster. The test orders one of them to hang while it holds the lock, kills it, and waits until
// the others continue. Holds must never overlap, tokens must increase, and no call may fail.
//
// The applications are in python and javascript. They run in a temporary directory, and append
// lines of the form EVENT PID DETAIL to the file "journal" there:
//
//	wait       The process is about to acquire the lock.
//	enter      It holds the lock. DETAIL is the token.
//	leave      It has checked its grant, and is about to release it. DETAIL is the token.
//	error      A call failed. DETAIL is the exception.
//	computed   It has followed the order "compute", and still holds the lock.
//	hang       It follows the order "hang".
//
// An order is an empty file in that directory. The next holder deletes "compute" and computes for
// longer than the TTL without yielding, or deletes "hang" and sleeps until it is killed. Programs
// that are not servers exit after "stop".
//
// To add a host, pin it in environments.txt or package.json, add its rows to python_test.go or
// javascript_test.go, and run TestGuides with -update.
//
// TestPythonGuide copies samples from the Python guide into python/guide, and runs the tests there.
// TestFencingDrill, TestFencingScript and TestWorkerGuide run the samples of two other guides.
//
// # Schedulers
//
// runSchedulers has a trial of its own. Three replicas of a scheduler tick the job $LOCK every two
// seconds. The test orders a run to hang, and kills its replica. Runs must never overlap, no slot
// may succeed twice, later slots must succeed, and the cluster's history must agree with these
// events in the journal:
//
//	tick    The scheduler has fired, whether or not the job is due. One process per replica says so.
//	run     The job's function begins. DETAIL is its slot, in Unix milliseconds.
//	hang    It follows the order "hang".
//	done    It is about to return.
//	error   A call failed. A window that ends while the killed run holds the lock is no error.
//
// # A year
//
// TestYear runs six schedulers through 2027 on simulated clocks, with the programs in year. It
// passes their firings, from two replicas, to a node with last year's zone database and to one with
// this year's. Each firing must run once, except for a second copy of a run, or one at a time that
// its expression does not match. The job must need attention if the scheduler has lost a run, and
// only then. What an expression means is taken from the same scheduler's firings in UTC.
package runtimes
