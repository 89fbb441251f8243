// These tests run the workloads against lockd. Without a build tag, the service runs in this
// process. The tag jepsen adds real processes under injected faults (make jepsen), and the tag
// planted checks that the suite detects bugs that are planted in lockd. Both need root.
package suite_test
