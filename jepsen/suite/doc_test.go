// These tests run the workloads against lockd. Without a build tag, the service runs in this
// process. The tag root adds real processes under injected faults (make jepsen). With long as well,
// TestPlanted checks that the suite detects bugs that are planted in lockd.
package suite_test
