// Package queues runs the samples of docs/guide/queues.md on Celery, BullMQ and River, with a real
// lockd, Redis and PostgreSQL. Run all of it, or a part, with:
//
//	.ci/deps queues
//	go test -C test/external/linked/queues -tags=external -v -parallel=4 -timeout=30m
//	go test -C test/external/linked/queues -tags=external -v -run=TestExports/River/mixed -jobs=50
//
// The samples run as they are printed, except that their waits for a retry or a redelivery are
// shorter. The max hold stays at an hour, so no deadline can hide a lock that was left behind.
//
// The files in testdata supply the work, and put probes into the queues. They report each event to
// the test over HTTP, before it takes effect, and the response is an order such as "fail":
//
//	next      The producer asks for an export to start.
//	started   It has started that export. The other results are "busy" and "error".
//	enqueue   A handoff is about to enqueue a stage.
//	requeue   Celery is about to enqueue a retry.
//	deliver   A worker has received a message.
//	enter     A stage's work begins.
//	leave     That work has succeeded. Otherwise the event is "fail".
//
// Each of three workers reaches lockd through a proxy of its own. From a job's first enqueue on, a
// rival waits for its lock. The rival therefore gets the lock if that is ever free, even briefly.
package queues
